/** All five services on a secured cluster, connected as `sluice start --with all` connects them. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startConnect } from '../../../src/services/connect/connect.ts'
import { startConsole } from '../../../src/services/console/console.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { startRestProxy } from '../../../src/services/rest/rest.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { basic, httpClient, serviceContext } from '../support.ts'

/** `READ topic orders`, or `ALTER cluster`. */
function aclOf(user: string, text: string) {
  const [operation, resourceType, resourceName = 'kafka-cluster'] = text.split(' ')
  return { principal: `User:${user}`, operation, resourceType, resourceName }
}

export function usePlatform() {
  const resources = []
  let userCount = 0
  const platform = {
    urls: {},
    /** A new user with these ACLs. `call.sql`, for one, calls that service. */
    async user(...acls: string[]) {
      const name = `user-${userCount++}`
      const { admin } = platform.client
      await admin.setCredentials([{ user: name, password: name, mechanism: 'scram-sha-512' }])
      const user = {
        name,
        headers: basic(name, name),
        call: callersOf(basic(name, name)),
        grant: (...more) => admin.createAcls(more.map((acl) => aclOf(name, acl))),
        revoke: (acl) => admin.deleteAcls([aclOf(name, acl)]),
        delete: () => admin.deleteCredentials([{ user: name, mechanism: 'scram-sha-512' }]),
      }
      if (acls.length > 0) await user.grant(...acls)
      return user
    },
  }
  const callersOf = (headers) =>
    Object.fromEntries(Object.entries(platform.urls).map(([name, url]) => [name, httpClient(url, headers)]))

  beforeAll(async () => {
    const directory = mkdtempSync(join(tmpdir(), 'sluice-platform-'))
    const cluster = await startCluster({
      users: { unused: 'unused' },
      acls: [{ user: 'unused', allow: ['READ'], topic: 'unused' }],
    })
    const { brokers, sasl } = cluster.clientOptions()
    const client = new Client({ bootstrap: brokers, sasl })
    resources.push({ close: () => rmSync(directory, { recursive: true }) }, cluster, client)

    const { username, password } = sasl
    const start = async (name, startService, others, configs = {}) => {
      const addresses = Object.entries(others).flatMap(([prefix, other]) => [
        [`${prefix}.url`, platform.urls[other]],
        [`${prefix}.basic.auth.user.info`, `${username}:${password}`],
      ])
      const context = serviceContext(cluster, { ...Object.fromEntries(addresses), ...configs })
      const service = await startService({ ...context, usesKafkaLogins: true })
      resources.push(service)
      platform.urls[name] = service.url
    }
    const registry = { 'schema.registry': 'registry' }
    await start('registry', startRegistry, {})
    await start('rest', startRestProxy, registry)
    await start('connect', startConnect, registry, { 'allowed.directories': directory })
    await start('sql', sqlService.start, { ...registry, 'ksql.connect': 'connect' })
    await start('console', startConsole, { ...registry, connect: 'connect', sql: 'sql' })
    Object.assign(platform, {
      directory,
      cluster,
      client,
      producer: client.producer(),
      adminHeaders: basic(username, password),
      admin: callersOf(basic(username, password)),
      anonymous: callersOf({}),
    })
  }, 60_000)

  afterAll(async () => {
    for (const resource of resources.reverse()) await resource.close()
  })
  return platform
}
