# varve as a server.
#
#   npm run docker:build       packs varve here and puts the package into the image, which takes seconds
#   docker build -t varve .    compiles this clone in a container
#
#   docker run -p 127.0.0.1:9000:9000 -v varve:/var/lib/varve -e VARVE_AUTH_PASSWORD=secret varve
FROM node:26.15.1-bookworm-slim AS build
WORKDIR /varve
COPY . .
RUN if [ ! -d dist ]; then \
      apt-get update && apt-get install -y --no-install-recommends python3 make g++ \
      && node scripts/prepare.mjs && strip prebuilds/linux-*/varve.glibc.node; \
    fi
RUN npm ci --omit=dev --omit=peer --ignore-scripts --no-audit --no-fund --loglevel=error \
  && find dist node_modules \( -name '*.d.ts' -o -name '*.d.cts' -o -path 'node_modules/*.map' \) -delete \
  && { grep -rlZ '^// Only for tests and benchmarks' dist | xargs -0r rm; } \
  && addon="prebuilds/linux-$(node -p process.arch)/varve.glibc.node" \
  && install -D "$addon" "/image/opt/varve/$addon" \
  && find "$(dirname "$addon")" -name varve.glibc.notices.txt -exec install -m 644 {} /image/opt/varve/{} \; \
  && install -D -m 644 native/index.cjs /image/opt/varve/native/index.cjs \
  && install -D -m 644 native/vendor/lz4/LICENSE /image/opt/varve/native/vendor/lz4/LICENSE \
  && install -D -m 644 native/vendor/zstd/LICENSE /image/opt/varve/native/vendor/zstd/LICENSE \
  && install -D -m 644 native/vendor/aegis/LICENSE /image/opt/varve/native/vendor/aegis/LICENSE \
  && mv package.json dist node_modules /image/opt/varve/ \
  && install -D -m 644 deploy/docker/config.yaml /image/etc/varve/config.yaml \
  && install -D deploy/docker/varve /image/usr/local/bin/varve \
  && node -e "require('/image/opt/varve/native/index.cjs').about"

FROM node:26.15.1-bookworm-slim
ENV NODE_ENV=production
COPY --from=build /image /
# The user "node": its number owns the volumes.
RUN install -d -m 700 -o 1000 -g 1000 /var/lib/varve
USER 1000:1000
VOLUME /var/lib/varve
EXPOSE 9000
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s CMD ["varve", "ping", "-f", "/etc/varve/config.yaml"]
ENTRYPOINT ["varve"]
CMD ["serve", "-f", "/etc/varve/config.yaml"]
