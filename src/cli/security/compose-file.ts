/** The Compose file of a secure cluster: the nodes, and in the profile `platform` the services. */
import { containerPorts, INSTALLED_DIRECTORY, type NodeLayout } from './cluster-layout.ts'

export const SERVICES_DIRECTORY = 'services'

const REGISTRY = '--registry https://registry:8081'
const CONNECT = '--connect https://connect:8083'

/** `tls` precedes the variables of the listener's `ssl.*` configs. */
const SERVICES = [
  { name: 'registry', port: 8081, tls: 'SCHEMA_REGISTRY_', flags: [] },
  { name: 'rest', port: 8082, tls: 'KAFKA_REST_', flags: [REGISTRY] },
  { name: 'connect', port: 8083, tls: 'CONNECT_LISTENERS_HTTPS_', flags: [REGISTRY] },
  {
    name: 'sql',
    port: 8088,
    tls: 'KSQL_',
    flags: [REGISTRY, CONNECT, '--set ksql.streams.state.dir=/data/sql'],
  },
  { name: 'console', port: 8080, tls: 'CONSOLE_', flags: [REGISTRY, CONNECT, '--sql https://sql:8088'] },
] as const

export const SERVICE_HOSTS: readonly string[] = SERVICES.map(({ name }) => name)

function nodeEntry({ name }: NodeLayout, id: number, port: number): string {
  return `
  sluice-${id}:
    <<: *node
    hostname: sluice-${id}
    ports: ['127.0.0.1:${port}:${port}']
    volumes: ['sluice-${id}:/data', './${name}:${INSTALLED_DIRECTORY}:ro,z']
`
}

/** A service listens only once it is ready. */
function serviceEntry({ name, port, tls, flags }: (typeof SERVICES)[number]): string {
  const volumes = [
    `'./${SERVICES_DIRECTORY}:${INSTALLED_DIRECTORY}:ro,z'`,
    ...(name === 'sql' ? ["'sql:/data'"] : []),
  ]
  return `
  ${name}:
    <<: *service
    command: >-
      ${name} start --listen 0.0.0.0:${port} --kafka-logins --set host.name=${name} --set allowed.hosts=${name}
      ${['--command-config', `${INSTALLED_DIRECTORY}/client.properties`, ...flags].join(' ')}
    environment:
      ${tls}SSL_KEYSTORE_TYPE: PEM
      ${tls}SSL_KEYSTORE_LOCATION: ${INSTALLED_DIRECTORY}/service.pem
      ${tls}SSL_TRUSTSTORE_TYPE: PEM
      ${tls}SSL_TRUSTSTORE_LOCATION: ${INSTALLED_DIRECTORY}/ca.pem
    healthcheck:
      test: [CMD, nc, -z, 127.0.0.1, '${port}']
    ports: ['127.0.0.1:${port}:${port}']
    volumes: [${volumes.join(', ')}]
`
}

export function composeFile(nodes: readonly NodeLayout[], port: number): string {
  const names = nodes.map((_, index) => `sluice-${index + 1}`)
  const entries = [
    ...nodes.map((node, index) => nodeEntry(node, index + 1, port + index)),
    ...SERVICES.map(serviceEntry),
  ]
  return `# Clients on this machine: see admin.properties. Clients in other containers: sluice-1:${containerPorts.clients}.
# Each node mounts only its own directory, so no container sees ca.key. The image has a health check.
# \`--profile platform\` adds the services, with TLS: the console at https://localhost:8080, the Schema Registry at 8081, the REST Proxy at 8082,
# Connect at 8083 and SQL at 8088. Callers log in with their Kafka credentials.
x-node: &node
  image: \${SLUICE_IMAGE:-sluice}
  # Built from a checkout. A registry may hold something else under that name.
  pull_policy: never
  restart: unless-stopped
  # A graceful shutdown syncs every log, which can take longer than the default of 10 s.
  stop_grace_period: 1m
  environment:
    SLUICE_CONFIG: ${INSTALLED_DIRECTORY}/server.properties
    SLUICE_COMMAND_CONFIG: ${INSTALLED_DIRECTORY}/client.properties

x-service: &service
  image: \${SLUICE_IMAGE:-sluice}
  pull_policy: never
  restart: unless-stopped
  profiles: [platform]
  depends_on:
${names.map((name) => `    ${name}: { condition: service_healthy }\n`).join('')}
services:${entries.join('')}
volumes:
${[...names, 'sql'].map((name) => `  ${name}:\n`).join('')}`
}
