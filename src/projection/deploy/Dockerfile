# The image of a projection node. The context is the root of the workspace:
#   docker build -f src/projection/deploy/Dockerfile -t projection:local .

FROM rust:1.100-bookworm AS build
WORKDIR /workspace
COPY . .
# Registry and target stay in caches of the builder, so that the next build compiles what changed.
RUN --mount=type=cache,target=/usr/local/cargo/registry \
    --mount=type=cache,target=/workspace/target \
    set -eu; \
    cargo build --locked --profile dist -p projection --bin projection; \
    install -D target/dist/projection /out/usr/local/bin/projection; \
    licences=/out/usr/share/doc/projection; \
    mkdir -p "$licences/mdbx" /out/data; \
    cp LICENSE-APACHE LICENSE-MIT "$licences"; \
    # The licence of MDBX (Apache-2.0) requires its NOTICE, taken from the linked version.
    version=$(sed -n '/^name = "signet-mdbx-sys"$/{n;s/^version = "\(.*\)"$/\1/p}' Cargo.lock); \
    cp /usr/local/cargo/registry/src/*/signet-mdbx-sys-"$version"/libmdbx/NOTICE \
       /usr/local/cargo/registry/src/*/signet-mdbx-sys-"$version"/libmdbx/LICENSE \
       "$licences/mdbx"

# The C library and nothing else: no shell, no packages, a user that is not root.
FROM gcr.io/distroless/cc-debian12:nonroot
COPY --from=build /out/usr /usr
# A new volume inherits the owner of its mount point.
COPY --from=build --chown=65532:65532 /out/data /data
USER 65532:65532
ENV PROJECTION_STORAGE_PATH=/data \
    PROJECTION_MANIFEST=/etc/projection/manifest.yaml \
    PROJECTION_HTTP_LISTEN=0.0.0.0:8090
VOLUME /data
EXPOSE 8090
# Healthy is not ready: a node that catches up, or waits for the server, must not be killed for that.
HEALTHCHECK --interval=10s --timeout=4s --start-period=30s --retries=3 \
    CMD ["/usr/local/bin/projection", "healthcheck"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/usr/local/bin/projection"]
CMD ["run"]
