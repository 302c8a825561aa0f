/** The topics, groups, subject, connector and query of the demo. */

import { connectorPath } from '../../admin-tools/connect-client.ts'
import type { Admin } from '../../client/index.ts'
import type { RegistryClient } from '../../serde/registry/client.ts'
import type { CallConnect } from '../connector/connect-client.ts'
import type { Resource } from './manifest.ts'
import type { RunSql, Services } from './services.ts'
import { CLIENT_ID, type Names, PAYMENT_SCHEMA } from './shop.ts'

const PARTITIONS = 3
const RETENTION = {
  'cleanup.policy': 'delete',
  'retention.ms': 3_600_000,
  'retention.bytes': 64 * 2 ** 20,
  'segment.ms': 600_000,
  'segment.bytes': 64 * 2 ** 20,
}

function topic(admin: Admin, name: string, partitions = PARTITIONS, configs: object = RETENTION): Resource {
  return {
    kind: 'topic',
    name,
    async identify() {
      if (!(await admin.listTopics({ includeInternal: true })).includes(name)) return null
      return (await admin.describeTopics([name]))[0]?.topicId ?? null
    },
    create: async () => void (await admin.createTopics([{ name, partitions, configs: { ...configs } }])),
    remove: async () => void (await admin.deleteTopics([name])),
  }
}

export function manifestTopic(admin: Admin, names: Names): Resource {
  return topic(admin, names.manifest, 1, { 'cleanup.policy': 'compact' })
}

/** A group has no id. It stays the demo's while it has no other members, and no offsets of other topics. */
function group(admin: Admin, name: string, source: string): Resource {
  return {
    kind: 'group',
    name,
    async identify() {
      if (!(await admin.listGroups()).some(({ groupId }) => groupId === name)) return null
      const members = (await admin.describeGroups([name])).flatMap((details) => details.members)
      const offsets = await admin.listGroupOffsets(name)
      const isOwn =
        members.every(({ clientId }) => clientId === CLIENT_ID) &&
        offsets.every((one) => one.topic === source)
      return isOwn ? CLIENT_ID : 'shared'
    },
    create: async () =>
      void (await admin.alterGroupOffsets(name, await admin.listOffsets([source], 'earliest'))),
    remove: async () => void (await admin.deleteGroups([name])),
  }
}

/** Only its first version is the demo's. */
function subject(registry: RegistryClient, name: string): Resource {
  const firstVersion = async (): Promise<number> =>
    Math.min(...(await registry.listVersions(name, { deleted: true })))
  return {
    kind: 'subject',
    name,
    async identify() {
      if (!(await registry.listSubjects({ prefix: name, deleted: true })).includes(name)) return null
      const { version, id } = await registry.getVersion(name, await firstVersion(), { deleted: true })
      return `version ${version}, id ${id}`
    },
    create: async () => void (await registry.register(name, { schema: PAYMENT_SCHEMA })),
    async remove() {
      const version = await firstVersion()
      const isLive =
        (await registry.listSubjects({ prefix: name })).includes(name) &&
        (await registry.listVersions(name)).includes(version)
      if (isLive) await registry.deleteVersion(name, version)
      await registry.deleteVersion(name, version, { permanent: true })
    },
  }
}

function connector(call: CallConnect, name: string): Resource {
  const config = {
    'connector.class': 'io.confluent.kafka.connect.datagen.DatagenConnector',
    'kafka.topic': name,
    quickstart: 'pageviews',
    'key.converter': 'org.apache.kafka.connect.storage.StringConverter',
    'value.converter': 'org.apache.kafka.connect.json.JsonConverter',
    'value.converter.schemas.enable': 'false',
  }
  return {
    kind: 'connector',
    name,
    async identify() {
      if (!JSON.parse(await call('GET', '/connectors')).includes(name)) return null
      const stored = JSON.parse(await call('GET', connectorPath(name, '/config')))
      return `${stored['connector.class']} to ${stored['kafka.topic']}`
    },
    // Unlike PUT, this never replaces a connector.
    create: async () => void (await call('POST', '/connectors', JSON.stringify({ name, config }))),
    async remove() {
      // Deleting the offsets fences the task, which could otherwise create its topic again.
      await call('PUT', connectorPath(name, '/stop'))
      await call('DELETE', connectorPath(name, '/offsets'))
      await call('DELETE', connectorPath(name))
    },
  }
}

const sqlName = (topicName: string): string => topicName.toUpperCase().replaceAll('-', '_')

function sqlSource(run: RunSql, kind: 'stream' | 'table', topicName: string, definition: string): Resource {
  const name = sqlName(topicName)
  return {
    kind,
    name,
    async identify() {
      const { streams } = await run<{ streams: { name: string }[] }>('SHOW STREAMS;')
      const { tables } = await run<{ tables: { name: string }[] }>('SHOW TABLES;')
      if (![...streams, ...tables].some((source) => source.name === name)) return null
      const described = await run<{ sourceDescription: { statement: string } }>(`DESCRIBE ${name};`)
      return described.sourceDescription.statement
    },
    create: async () => void (await run(`CREATE ${kind.toUpperCase()} ${name} ${definition};`)),
    remove: async () => void (await run(`DROP ${kind.toUpperCase()} ${name};`)),
  }
}

function query(run: RunSql, { orders, spending }: Names): Resource[] {
  const columns = 'user_id STRING KEY, order_id STRING, product_id STRING, quantity INT, total DECIMAL(9, 2)'
  const select = `SELECT user_id, COUNT(*) AS orders, SUM(total) AS spent FROM ${sqlName(orders)} WHERE quantity > 0 GROUP BY user_id`
  return [
    sqlSource(run, 'stream', orders, `(${columns}) WITH (KAFKA_TOPIC='${orders}', VALUE_FORMAT='JSON')`),
    sqlSource(run, 'table', spending, `WITH (KAFKA_TOPIC='${spending}') AS ${select}`),
  ]
}

/** In the order of their creation. `hasAllTopics` includes the topics of absent services, which an earlier run may have made. */
export function resourcesOf(
  admin: Admin,
  services: Services,
  names: Names,
  hasAllTopics: boolean,
): Resource[] {
  const { registry, connect, sql } = services
  const { orders, deadLetters, payments, pageviews, spending } = names
  const topicFor = (service: unknown, name: string): Resource[] =>
    service || hasAllTopics ? [topic(admin, name)] : []
  return [
    topic(admin, orders),
    topic(admin, deadLetters, 1),
    ...topicFor(registry, payments),
    ...topicFor(connect, pageviews),
    ...topicFor(sql, spending),
    group(admin, names.billing, orders),
    group(admin, names.shipping, orders),
    ...(registry ? [subject(registry, `${payments}-value`)] : []),
    ...(connect ? [connector(connect, pageviews)] : []),
    ...(sql ? query(sql, names) : []),
  ]
}
