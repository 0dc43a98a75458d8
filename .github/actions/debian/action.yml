# A job's own `container` is not used, because its steps could not free the runner's disk.
name: Start Debian
description: Starts a container with the checkout. Later steps run in it as root, with `docker exec debian COMMAND`.
runs:
  using: composite
  steps:
    # GitHub promises only 14 GB, which the test build and its tools can exceed.
    - name: Free disk space
      if: runner.environment == 'github-hosted'
      shell: bash
      run: |
        sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /usr/share/swift
        df -h /
    # --init reaps the processes that the crash tests orphan. Chromium needs more shared memory than the default, and
    # RabbitMQ allocates memory in proportion to the limit on open files. The group `partitions` needs the two
    # capabilities for its network namespaces.
    - name: Start the container
      shell: bash
      run: |
        docker build --tag belfry-ci "$GITHUB_ACTION_PATH"
        docker run --detach --name debian --init --shm-size 2g --ulimit nofile=65536 \
          --cap-add SYS_ADMIN --cap-add NET_ADMIN \
          --volume "$GITHUB_WORKSPACE:/belfry" belfry-ci sleep infinity
