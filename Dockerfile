# The image of a release, from files that cmd/tools/release/dist.sh has built. It
# compiles and downloads nothing: run make image or make dist.
FROM scratch
ARG VERSION
ARG REVISION
ARG ETCDVERSION
LABEL org.opencontainers.image.title="etcd-appliance" \
      org.opencontainers.image.description="runs etcd on the instances of an EC2 auto-scaling group" \
      org.opencontainers.image.source="https://github.com/etcd-appliance/etcd-appliance" \
      org.opencontainers.image.documentation="https://github.com/etcd-appliance/etcd-appliance/blob/main/docs/README.md" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION"
# ETCDVERSION_PREV stays unset: the daemon rejects any --etcd-version that is not newer than it.
ENV ETCDVERSION=$ETCDVERSION PATH=/usr/bin:/opt/etcd/bin
COPY files /
COPY --chown=65532:65532 data /
USER 65532:65532
VOLUME /var/lib/etcd-appliance
# Only images in the Docker format have health checks; the OCI format does not.
HEALTHCHECK --interval=10s --timeout=4s --start-period=30s CMD ["/usr/bin/etcd-appliance", "status", "--live"]
EXPOSE 2379 2380 2383
ENTRYPOINT ["/usr/bin/etcd-appliance"]
CMD ["run"]
