FROM node:26-bookworm-slim AS build
WORKDIR /sluice
# The dependencies come first, so that a change of the source reuses their layer.
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY . .
RUN npm run build
# IAM roles need this optional peer. As a dependency, it survives the pruning in its locked version.
RUN sdk=@aws-sdk/credential-provider-node \
 && npm pkg set "dependencies.$sdk=*" \
 && npm pkg delete "devDependencies.$sdk" "peerDependencies.$sdk" "peerDependenciesMeta.$sdk"
RUN npm prune --omit=dev --ignore-scripts

FROM node:26-bookworm-slim
# tini forwards signals. Health checks in many Compose files call nc.
RUN apt-get update \
 && apt-get install -y --no-install-recommends tini netcat-openbsd \
 && rm -rf /var/lib/apt/lists/*
WORKDIR /sluice
COPY docker ./docker
RUN docker/install
COPY --from=build /sluice/package.json /sluice/LICENSE ./
COPY --from=build /sluice/node_modules ./node_modules
COPY --from=build /sluice/bin ./bin
COPY --from=build /sluice/dist ./dist
# The user "node", by number so that Kubernetes can verify runAsNonRoot.
USER 1000
VOLUME /data
# Configs set here or in CMD would override the user's. The defaults are in src/broker/config/sources/container-defaults.ts.
ENV NODE_ENV=production UV_THREADPOOL_SIZE=16 SLUICE_CONTAINER_DEFAULTS=true
EXPOSE 9092 9093 9644
# `docker compose up --wait` fails at "unhealthy", and a node may take minutes to recover its logs. The first success ends the start period.
HEALTHCHECK --interval=5s --timeout=3s --start-period=5m --retries=3 CMD ["/sluice/docker/healthcheck"]
ENTRYPOINT ["/usr/bin/tini", "--", "/sluice/docker/entrypoint"]
CMD ["start"]
