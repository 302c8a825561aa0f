/** The projects that switch from kafkajs to the tarball, and the command lines of their programs. */

const nest = (version: string) => ({
  '@nestjs/common': version,
  '@nestjs/core': version,
  '@nestjs/microservices': version,
  'reflect-metadata': '0.2.2',
  rxjs: '7.8.2',
})

/** There are two, because two versions of NestJS cannot share one. */
export const PROJECTS = [
  {
    name: 'applications',
    dependencies: {
      ...nest('10.4.22'),
      '@backstage-community/plugin-kafka-backend': '0.12.0',
      '@backstage/config': '^1.3.8',
      '@christiangalsterer/kafkajs-prometheus-exporter': '3.2.1',
      '@kafkajs/confluent-schema-registry': '4.1.0',
      '@moleculer/channels': '0.1.8',
      express: '^4.21.2',
      moleculer: '^0.14.35',
      'node-red': '4.1.18',
      'node-red-contrib-kafkajs': '0.0.7',
      'prom-client': '15.1.3',
    },
    commands: [
      'nest.cjs 10',
      'schema-registry.mjs',
      'node-red.cjs',
      'moleculer.cjs',
      'backstage.cjs',
      'prometheus.cjs',
    ],
  },
  {
    name: 'tooling',
    dependencies: {
      ...nest('12.6.3'),
      '@opentelemetry/api': '1.9.1',
      '@opentelemetry/exporter-trace-otlp-http': '0.223.3',
      '@opentelemetry/instrumentation-kafkajs': '0.36.0',
      '@opentelemetry/sdk-trace-node': '2.12.2',
      '@sentry/node': '11.27.0',
      'dd-trace': '5.138.0',
      esbuild: '0.28.2',
      webpack: '5.114.4',
    },
    commands: [
      'nest.cjs 12',
      'tracers.cjs opentelemetry',
      'tracers.cjs datadog',
      'tracers.cjs sentry',
      'bundlers.cjs esbuild',
      'bundlers.cjs esbuild-esm',
      'bundlers.cjs webpack',
    ],
  },
]
