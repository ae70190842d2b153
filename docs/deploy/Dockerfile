# docker build -f docs/deploy/Dockerfile -t millrace:0.7.0 .
# Both stages use the same Debian, because the program needs a C library as new as the one it was built with.
FROM swift:6.3-bookworm AS build
WORKDIR /src
COPY . .
RUN .ci/build && install --strip .build/release/millrace /usr/local/bin/millrace && .ci/copyright >/copyright

FROM debian:bookworm-slim
LABEL org.opencontainers.image.title="Millrace" \
    org.opencontainers.image.description="An exact distributed rate limiter" \
    org.opencontainers.image.version="0.7.0" \
    org.opencontainers.image.licenses="Apache-2.0"
# Quotas follow this table of time zones if it is newer than the program's own.
RUN apt-get update && apt-get install -y --no-install-recommends tzdata && rm -rf /var/lib/apt/lists/*
RUN useradd --system --uid 10001 millrace && install -d -o millrace /data
COPY --from=build /usr/local/bin/millrace /usr/local/bin/millrace
COPY --from=build /copyright /usr/share/doc/millrace/copyright
USER 10001
VOLUME /data
ENTRYPOINT ["millrace"]
CMD ["serve"]
