name: Install Trellis
description: Installs the trellis command of a release, and allows the user namespaces that network faults need.
inputs:
  release:
    description: The URL or the folder that has SHA256SUMS and the archives.
    required: true
runs:
  using: composite
  steps:
    - shell: sh
      env:
        RELEASE: ${{ inputs.release }}
      run: |
        sh "$GITHUB_ACTION_PATH/install.sh" "$RELEASE" "$RUNNER_TEMP/trellis-bin"
        echo "$RUNNER_TEMP/trellis-bin" >>"$GITHUB_PATH"
        key=kernel.apparmor_restrict_unprivileged_userns
        if [ "$(sysctl -n $key 2>/dev/null)" = 1 ]; then
          sudo -n sysctl -w $key=0 || echo "::warning::Network faults need $key=0, and this job cannot set it."
        fi
