/**
 * Chooses the value of the topic column for `pk.mode=kafka`.
 *
 * A partition and an offset are unique only in one topic with one id, but a router can give two topics one name, and a recreated
 * topic takes its predecessor's. So a table beside the target records which topic owns which key. A topic takes the first of these
 * that is free:
 *
 * 1. its routed name, unless the routers merge it with another topic
 * 2. its own name
 * 3. its name and id, as in `orders@AbC…`
 */
import { isRetriable, type SinkRecord, type SinkTaskContext, schemas } from '../../../api/index.ts'
import { Routing } from '../../common/routing.ts'
import { TOPIC_KEYS_TABLE } from '../database/config.ts'
import type { Database } from '../database/database.ts'
import { quoteTable, type Session, type TableId, tableLabel } from '../database/dialect.ts'
import type { Column, Layout } from './layout.ts'
import type { TableCatalog } from './table-catalog.ts'

interface Owner {
  readonly topic: string
  /** Empty if the broker has no ids. */
  readonly topicId: string
}

const textColumn = (name: string): Column => ({ name, schema: schemas.string(), read: () => null })

function ownersLayout({ schema }: TableId): Layout {
  return {
    table: { schema, name: TOPIC_KEYS_TABLE },
    operation: 'insert',
    keys: ['table_name', 'topic_key'].map(textColumn),
    others: ['topic', 'topic_id'].map(textColumn),
  }
}

function isSameTopic(a: Owner, b: Owner | undefined): boolean {
  return a.topic === b?.topic && (a.topicId === b.topicId || a.topicId === '' || b.topicId === '')
}

function collision({ topic }: Owner, table: TableId): Error {
  const label = tableLabel(table)
  return new Error(
    `Topic ${topic} would overwrite the rows of another or earlier topic in table ${label}; write it to another table`,
  )
}

export class TopicKeys {
  readonly #database: Database
  readonly #catalog: TableCatalog
  readonly #context: SinkTaskContext
  readonly #routing: Routing
  /** By table, routed name and owner. */
  readonly #keys = new Map<string, string>()
  /** By table and key. Only for a schema in which the owners cannot be stored. */
  readonly #unstoredOwners = new Map<string, Owner>()

  constructor(database: Database, catalog: TableCatalog, context: SinkTaskContext) {
    this.#database = database
    this.#catalog = catalog
    this.#context = context
    this.#routing = new Routing(context)
  }

  /** Must run outside a transaction. The target must exist. */
  async keyOf(session: Session, target: Layout, record: SinkRecord): Promise<string> {
    const owner = { topic: record.original.topic, topicId: record.topicId ?? '' }
    const id = JSON.stringify([tableLabel(target.table), record.topic, owner])
    const known = this.#keys.get(id)
    if (known !== undefined) return known

    await this.#routing.prepare([record])
    const name = this.#routing.identifyingTopic(record)
    const key = (await this.#canStoreOwners(session, target.table))
      ? await this.#choose(session, target, name, record.topic, owner)
      : this.#chooseUnstored(target.table, name, owner)
    this.#keys.set(id, key)
    return key
  }

  async #canStoreOwners(session: Session, target: TableId): Promise<boolean> {
    const layout = ownersLayout(target)
    const subject = `table ${tableLabel(layout.table)}`
    try {
      await this.#catalog.ensure(session, layout, true)
      this.#context.setWarning(subject, null)
      return true
    } catch (error) {
      if (isRetriable(error)) throw error
      const risk = 'Without it, a topic that is recreated can overwrite its earlier rows'
      this.#context.setWarning(subject, `${(error as Error).message}. ${risk}`)
      return false
    }
  }

  /** For a user who may not create tables. This task at least refuses the collisions that it sees. */
  #chooseUnstored(table: TableId, name: string, owner: Owner): string {
    const id = JSON.stringify([tableLabel(table), name])
    if (!this.#unstoredOwners.has(id)) this.#unstoredOwners.set(id, owner)
    if (isSameTopic(owner, this.#unstoredOwners.get(id))) return name
    throw collision(owner, table)
  }

  async #choose(
    session: Session,
    target: Layout,
    name: string,
    routed: string,
    owner: Owner,
  ): Promise<string> {
    const candidates = new Set([name, owner.topic, `${owner.topic}@${owner.topicId}`])
    let owners = await this.#fetchOwners(session, target.table)
    // A topic keeps its routed name when a second one is routed there later.
    const owned = [routed, ...candidates].find((key) => isSameTopic(owner, owners.get(key)))
    if (owned !== undefined) return owned

    for (const key of candidates) {
      if (owners.has(key)) continue
      // Sluice 0.1.0 and Confluent's sink leave rows without an owner.
      const highest = await this.#fetchHighestOffsets(session, target, key)
      const isFree = highest.size === 0 || (await this.#contains(owner.topic, highest))
      if (!isFree) continue

      // Another task may claim it at the same time. The primary key decides.
      await this.#claim(session, target.table, key, owner)
      owners = await this.#fetchOwners(session, target.table)
      if (isSameTopic(owner, owners.get(key))) return key
    }
    throw collision(owner, target.table)
  }

  /** Rows beyond the end of a topic came from another one. */
  async #contains(topic: string, highest: ReadonlyMap<number, number>): Promise<boolean> {
    const ends = await this.#context.client.admin.listOffsets([topic], 'latest')
    return [...highest].every(([partition, offset]) =>
      ends.some((end) => end.partition === partition && offset < end.offset),
    )
  }

  /** By partition. */
  async #fetchHighestOffsets(
    session: Session,
    { table, keys }: Layout,
    key: string,
  ): Promise<Map<number, number>> {
    const { dialect } = this.#database
    const [topic, partition, offset] = keys.map(({ name }) => dialect.quote(name))
    const { rows } = await session.query(
      `SELECT ${partition}, MAX(${offset}) FROM ${quoteTable(dialect, table)} WHERE ${topic} = ${dialect.placeholder(1)} GROUP BY 1`,
      [key],
    )
    return new Map(rows.map((row) => [Number(row[0]), Number(row[1])]))
  }

  async #fetchOwners(session: Session, target: TableId): Promise<Map<string, Owner>> {
    const { dialect } = this.#database
    const table = quoteTable(dialect, ownersLayout(target).table)
    const { rows } = await session.query(
      `SELECT topic_key, topic, topic_id FROM ${table} WHERE table_name = ${dialect.placeholder(1)}`,
      [target.name],
    )
    return new Map(
      rows.map(([key, topic, id]) => [String(key), { topic: String(topic), topicId: String(id) }]),
    )
  }

  async #claim(session: Session, target: TableId, key: string, { topic, topicId }: Owner): Promise<void> {
    const { dialect } = this.#database
    const table = quoteTable(dialect, ownersLayout(target).table)
    const values = [target.name, key, topic, topicId]
    await session.query(
      `INSERT INTO ${table} (table_name, topic_key, topic, topic_id)
       VALUES (${values.map((_, index) => dialect.placeholder(index + 1)).join(', ')})
       ${dialect.upsertClause(['table_name', 'topic_key'], [])}`,
      values,
    )
  }
}
