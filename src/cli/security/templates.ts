/** The config files that `sluice security` writes. Kafka's tools can read the properties files too. */
import { containerPorts, INSTALLED_DIRECTORY, type NodeLayout } from './cluster-layout.ts'

export const ADMIN = 'admin'
/** All nodes have this common name, so that adding one changes no `super.users`. */
export const NODE_NAME = 'sluice-node'
export const MECHANISM = 'SCRAM-SHA-512'

type Configs = Readonly<Record<string, string>>

/** Java reads properties as ISO-8859-1, so other characters are escaped. */
function section(comment: string, configs: Configs): string {
  const escaped = (value: string): string =>
    value.replace(/[^ -~]|\\/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
  const lines = Object.entries(configs).map(([name, value]) => `${name}=${escaped(value)}\n`)
  return `# ${comment}\n${lines.join('')}`
}

function trustStore(directory: string): Configs {
  return { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': `${directory}/ca.pem` }
}

function keyStore(path: string): Configs {
  return { 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': path }
}

/** `adminCredential` is an entry of `sasl.scram.initial.users`. */
export function serverProperties({ configs, runtimeDirectory }: NodeLayout, adminCredential: string): string {
  return [
    section('Clients log in with SCRAM over TLS. Nodes use mutual TLS on REPLICATION and CONTROLLER.', {
      ...configs,
      'inter.broker.listener.name': 'REPLICATION',
      'controller.listener.names': 'CONTROLLER',
    }),
    section('A running node reloads these files when they change.', {
      ...keyStore(`${runtimeDirectory}/node.pem`),
      ...trustStore(runtimeDirectory),
      'listener.name.replication.ssl.client.auth': 'required',
    }),
    section('The initial users are created only at the first start of a cluster.', {
      'sasl.enabled.mechanisms': MECHANISM,
      'sasl.scram.initial.users': adminCredential,
    }),
    section('Everyone except these principals needs ACLs.', {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': `User:${ADMIN};User:CN=${NODE_NAME}`,
    }),
  ].join('\n')
}

export function adminProperties(directory: string, bootstrap: string, password: string): string {
  return section("The administrator's login, for --command-config of sluice and of Kafka's tools.", {
    'bootstrap.servers': bootstrap,
    'security.protocol': 'SASL_SSL',
    ...trustStore(directory),
    'sasl.mechanism': MECHANISM,
    'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="${ADMIN}" password="${password}";`,
  })
}

export function certificateClientProperties(directory: string, keyStorePath: string): string {
  return section('For an SSL listener that requests client certificates.', {
    'security.protocol': 'SSL',
    ...keyStore(keyStorePath),
    ...trustStore(directory),
  })
}

export function containerClientProperties(): string {
  return section("For `docker compose exec`: commands in the container use the node's certificate.", {
    'bootstrap.servers': `localhost:${containerPorts.replication}`,
    'security.protocol': 'SSL',
    ...keyStore(`${INSTALLED_DIRECTORY}/node.pem`),
    ...trustStore(INSTALLED_DIRECTORY),
  })
}

export function composeFile(nodes: readonly NodeLayout[], port: number): string {
  const services = nodes.map(
    ({ name }, index) => `
  sluice-${index + 1}:
    <<: *node
    hostname: sluice-${index + 1}
    ports: ['127.0.0.1:${port + index}:${port + index}']
    volumes: ['sluice-${index + 1}:/data', './${name}:${INSTALLED_DIRECTORY}:ro,z']
`,
  )
  return `# Clients on this machine: see admin.properties. Clients in other containers: sluice-1:${containerPorts.clients}.
# Each node mounts only its own directory, so no container sees ca.key. The image has a health check.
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

services:${services.join('')}
volumes:
${nodes.map((_, index) => `  sluice-${index + 1}:\n`).join('')}`
}
