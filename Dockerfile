# The image of a controller; see docs/install/package.md. It takes its files from a release in dist/. With
# `--target compiled` it compiles them instead, so that the machine needs neither Go nor goreleaser.

FROM scratch AS empty
LABEL org.opencontainers.image.title="YAKt" \
      org.opencontainers.image.description="Controller for Apache Kafka brokers" \
      org.opencontainers.image.licenses="Apache-2.0"
# The variables, the user and the volumes are those of apache/kafka. Kubernetes can only check
# runAsNonRoot if the user is a number.
ENV PATH=/usr/bin YAKT_ENVIRONMENT=true YAKT_IMAGE=true
USER 1000:1000
EXPOSE 9093
HEALTHCHECK --interval=5s --timeout=10s --start-period=1m CMD ["/usr/bin/yakt", "probe"]
ENTRYPOINT ["/usr/bin/yakt"]

FROM --platform=$BUILDPLATFORM golang:1.26 AS compiler
ARG TARGETARCH
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN export CGO_ENABLED=0 && go run -trimpath ./cmd/internal/release dist && \
    mkdir /image && tar -xpf dist/image.tar -C /image && \
    GOARCH=$TARGETARCH go build -trimpath -ldflags='-s -w' -o /image/usr/bin/yakt ./cmd/yakt

FROM empty AS compiled
COPY --from=compiler /image/ /
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]

FROM empty AS released
ARG TARGETARCH
ADD dist/image.tar /
COPY --chmod=755 dist/yakt_linux_${TARGETARCH}_*/yakt /usr/bin/yakt
VOLUME ["/etc/kafka/secrets", "/var/lib/kafka/data", "/mnt/shared/config"]
