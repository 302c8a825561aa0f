/**
 * How clients reach the nodes of a scenario. `secure` is TLS with SASL and ACLs. `proxy` puts a proxy before each node that accepts
 * connections even while its node is down, as Docker's does.
 */
import { connect, createServer } from 'node:net'
import type { Client } from '../../../src/client/index.ts'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { freePort } from '../../cluster/support/free-port.ts'

export const NETWORKS = ['direct', 'secure', 'proxy'] as const

export function login(user: string): string {
  return `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="secret";`
}

function secureSettings(authority, hosts: readonly string[]): Record<string, string> {
  const { key, certificate } = issueCertificate(authority, { name: 'node', hosts, nowMs: Date.now() })
  return {
    'listener.security.protocol.map': 'PLAINTEXT:SASL_SSL,CONTROLLER:SSL',
    'inter.broker.listener.name': 'PLAINTEXT',
    'ssl.keystore.key': key,
    'ssl.keystore.certificate.chain': certificate,
    'ssl.truststore.certificates': authority.certificate,
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'listener.name.plaintext.scram-sha-256.sasl.jaas.config': login('node'),
    'sasl.scram.initial.users':
      'SCRAM-SHA-256=[name=node,password=secret];SCRAM-SHA-256=[name=app,password=secret]',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:node;User:CN=node',
  }
}

async function startProxy() {
  const [port, inside, outside] = [await freePort(), await freePort(), await freePort()]
  createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const broker = connect({ host: '127.0.0.1', port: outside, allowHalfOpen: true, noDelay: true })
    client.on('error', () => broker.destroy()).pipe(broker)
    broker.on('error', () => client.destroy()).pipe(client)
  }).listen(port, '127.0.0.1')
  const settings = {
    listeners: `INSIDE://127.0.0.1:${inside},OUTSIDE://127.0.0.1:${outside}`,
    'advertised.listeners': `INSIDE://127.0.0.1:${inside},OUTSIDE://127.0.0.1:${port}`,
    'listener.security.protocol.map': 'INSIDE:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'INSIDE',
  }
  return { address: `127.0.0.1:${port}`, settings }
}

/** `hosts` has the address of each node. */
export async function clientNetwork(kind: (typeof NETWORKS)[number], hosts: readonly string[]) {
  const authority = createAuthority({ name: 'test', nowMs: Date.now() })
  const proxies = kind === 'proxy' ? await Promise.all(hosts.map(startProxy)) : []
  return {
    authority,
    settings: kind === 'secure' ? secureSettings(authority, [...new Set(hosts)]) : {},
    settingsOf: (node: number) => proxies[node - 1]?.settings ?? {},
    bootstrapOf: (cluster: { bootstrap: string }) =>
      proxies.map(({ address }) => address).join() || cluster.bootstrap,

    /** The client options of `node`, which is a super user, or of `app`. */
    security(username: string) {
      if (kind !== 'secure') return {}
      return {
        ssl: { ca: authority.certificate },
        sasl: { mechanism: 'scram-sha-256', username, password: 'secret' },
      }
    },

    async authorizeApp(admin: Client['admin']): Promise<void> {
      if (kind !== 'secure') return
      await admin.createAcls(
        ['topic', 'group', 'transactionalId'].map((resourceType) => ({
          principal: 'User:app',
          operation: 'ALL',
          resourceType,
          resourceName: '*',
        })),
      )
    },
  }
}
