port: 0
bind: 127.0.0.1
token_file: token.txt
source:
  kind: registration
  artifacts_path: bundle.yaml
  wait_for_all: true
