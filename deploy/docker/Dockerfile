# From the root of the repository: npm run pack && docker build -f deploy/docker/Dockerfile -t quorate .
FROM node:24-trixie-slim AS install
WORKDIR /app
COPY packed/quorate.tgz .
# The alias gives the package the same path if it was packed for a registry, under another name.
RUN npm install --omit=dev --ignore-scripts quorate@file:quorate.tgz && rm quorate.tgz && mkdir /data

FROM gcr.io/distroless/nodejs24-debian13:nonroot
COPY --from=install /app /app
COPY --from=install --chown=nonroot:nonroot /data /data
# The container needs QUORATE_SECRET and QUORATE_ADMIN_PASSWORD, or the same names with _FILE.
ENV NODE_ENV=production QUORATE_DATA=/data QUORATE_BIND=0.0.0.0
VOLUME /data
EXPOSE 7401 7501
ENTRYPOINT ["/nodejs/bin/node", "/app/node_modules/quorate/bin/quorate.mjs"]
CMD ["serve"]
