/** The Compose file of a secure cluster: the nodes, and in the profile `platform` the services. */
import { SERVICE_URL_KEYS, type UrlService } from '../profile.ts'
import {
  CLIENT_PORT_DEFAULT,
  containerPorts,
  INSTALLED_DIRECTORY,
  METRICS_PORT_OFFSET,
  type NodeLayout,
} from './cluster-layout.ts'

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

/** `sluice init` names its project. Such a file also has backups, metrics and limits on logs. */
type Project = string | null

export const BACKUPS_DIRECTORY = 'backups'
export const CONTAINER_BACKUPS_URL = `file:///${BACKUPS_DIRECTORY}`

/** The name under which the containers reach the machine that runs them. */
export const DOCKER_HOST_NAME = 'host.docker.internal'

const LOG_LIMITS = `
  logging: { driver: json-file, options: { max-size: 20m, max-file: '5' } }`

function nodeEntry({ name, configs }: NodeLayout, id: number, port: number, project: Project): string {
  // The port for clients demands TLS and a login, so only that one may face other machines.
  const isLocal = configs['advertised.listeners']?.startsWith('CLIENT://localhost:')
  const ports = [`${isLocal ? '127.0.0.1:' : ''}${port}:${port}`]
  const volumes = [`sluice-${id}:/data`, `./${name}:${INSTALLED_DIRECTORY}:ro,z`]
  if (project !== null) {
    ports.push(`127.0.0.1:${port + METRICS_PORT_OFFSET}:${containerPorts.metrics}`)
    // Not a named volume, which `down --volumes` would delete.
    volumes.push(`./${BACKUPS_DIRECTORY}:/${BACKUPS_DIRECTORY}:z`)
  }
  return `
  sluice-${id}:
    <<: *node
    hostname: sluice-${id}
    ports: [${ports.map((mapping) => `'${mapping}'`).join(', ')}]
    volumes: [${volumes.map((volume) => `'${volume}'`).join(', ')}]
`
}

/** A service listens only once it is ready. */
function serviceEntry(
  { name, port, tls, flags }: (typeof SERVICES)[number],
  portShift: number,
  project: Project,
): string {
  const volumes = [
    `'./${SERVICES_DIRECTORY}:${INSTALLED_DIRECTORY}:ro,z'`,
    ...(name === 'sql' ? ["'sql:/data'"] : []),
  ]
  // Only these two name the objects of others in their metrics.
  const guardsMetrics = project !== null && (name === 'connect' || name === 'sql')
  const options = [...flags, ...(guardsMetrics ? ['--set metrics.authorization.enable=true'] : [])]
  return `
  ${name}:
    <<: *service
    command: >-
      ${name} start --listen 0.0.0.0:${port} --kafka-logins --set host.name=${name} --set allowed.hosts=${name}
      ${['--command-config', `${INSTALLED_DIRECTORY}/client.properties`, ...options].join(' ')}
    environment:
      ${tls}SSL_KEYSTORE_TYPE: PEM
      ${tls}SSL_KEYSTORE_LOCATION: ${INSTALLED_DIRECTORY}/service.pem
      ${tls}SSL_TRUSTSTORE_TYPE: PEM
      ${tls}SSL_TRUSTSTORE_LOCATION: ${INSTALLED_DIRECTORY}/ca.pem
    healthcheck:
      test: [CMD, nc, -z, 127.0.0.1, '${port}']
    ports: ['127.0.0.1:${port + portShift}:${port}']
    volumes: [${volumes.join(', ')}]
`
}

/** The URLs at which a generated file publishes the services that the CLI calls. */
export function publishedServiceUrls(file: string): Partial<Record<UrlService, string>> {
  const urls = SERVICES.filter(({ name }) => name in SERVICE_URL_KEYS).flatMap(({ name, port }) => {
    const [, published] = new RegExp(`127\\.0\\.0\\.1:(\\d+):${port}\\b`).exec(file) ?? []
    return published === undefined ? [] : [[name, `https://localhost:${published}`]]
  })
  return Object.fromEntries(urls)
}

export function composeFile(
  nodes: readonly NodeLayout[],
  port: number,
  project: Project = null,
  reachesHost = false,
): string {
  const names = nodes.map((_, index) => `sluice-${index + 1}`)
  // All ports of a project move together, so that a host can run several.
  const shift = project === null ? 0 : port - CLIENT_PORT_DEFAULT
  const entries = [
    ...nodes.map((node, index) => nodeEntry(node, index + 1, port + index, project)),
    ...SERVICES.map((service) => serviceEntry(service, shift, project)),
  ]
  const image = `\${SLUICE_IMAGE:${project === null ? '-sluice' : '?set it in .env'}}`
  const naming = `# The volumes are named after the project, so the cluster keeps its data if this directory moves.\nname: '${project}'\n\n`
  const logLimits = project === null ? '' : LOG_LIMITS
  // Only Docker Desktop defines that name by itself.
  const extraHosts = reachesHost ? `\n  extra_hosts: ['${DOCKER_HOST_NAME}:host-gateway']` : ''
  return `# Clients on this machine: see admin.properties. Clients in other containers: sluice-1:${containerPorts.clients}.
# Each node mounts only its own directory, so no container sees ca.key. The image has a health check.
# \`--profile platform\` adds the services, with TLS: the console at https://localhost:${8080 + shift}, the Schema Registry at ${8081 + shift}, the REST Proxy at ${8082 + shift},
# Connect at ${8083 + shift} and SQL at ${8088 + shift}. Callers log in with their Kafka credentials.
${project === null ? '' : naming}x-node: &node
  image: ${image}
  # Built from a checkout. A registry may hold something else under that name.
  pull_policy: never
  restart: unless-stopped${logLimits}${extraHosts}
  # A graceful shutdown syncs every log, which can take longer than the default of 10 s.
  stop_grace_period: 1m
  environment:
    SLUICE_CONFIG: ${INSTALLED_DIRECTORY}/server.properties
    SLUICE_COMMAND_CONFIG: ${INSTALLED_DIRECTORY}/client.properties

x-service: &service
  image: ${image}
  pull_policy: never
  restart: unless-stopped${logLimits}
  profiles: [platform]
  depends_on:
${names.map((name) => `    ${name}: { condition: service_healthy }\n`).join('')}
services:${entries.join('')}
volumes:
${[...names, 'sql'].map((name) => `  ${name}:\n`).join('')}`
}
