FROM node:26-bookworm-slim
WORKDIR /app
RUN npm install --ignore-scripts kafkajs@2.2.4
COPY app.mjs ./
USER 1000
CMD ["node", "app.mjs"]
