port: 0
source:
  kind: bundle
  bundle_path: bundle.yaml
