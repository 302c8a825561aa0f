/**
 * Chooses the value of the topic column for `pk.mode=kafka`.
 *
 * A partition and an offset are unique only in one topic with one id, but a router can give two topics one name, and a recreated
 * topic takes its predecessor's. So a table beside the target records which topic owns which key. A topic takes the first of these
 * that is free:
 *
 * 1. its routed name, if the target has rows under it, as Sluice 0.1.0 and Confluent's sink write them
 * 2. its own name
 * 3. its name and id, as in `orders@AbC…`
 */
import { isRetriable, type SinkRecord, type SinkTaskContext, schemas } from '../../../api/index.ts'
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

export class TopicKeys {
  readonly #database: Database
  readonly #catalog: TableCatalog
  readonly #context: SinkTaskContext
  /** By table, routed name and owner. */
  readonly #keys = new Map<string, string>()
  /** By table and key. Only for a schema in which the owners cannot be stored. */
  readonly #unstoredOwners = new Map<string, Owner>()

  constructor(database: Database, catalog: TableCatalog, context: SinkTaskContext) {
    this.#database = database
    this.#catalog = catalog
    this.#context = context
  }

  /** Must run outside a transaction. The target must exist. */
  async keyOf(
    session: Session,
    target: Layout,
    { topic: routed, original, topicId = '' }: SinkRecord,
  ): Promise<string> {
    const id = JSON.stringify([tableLabel(target.table), routed, original.topic, topicId])
    let key = this.#keys.get(id)
    if (key === undefined) {
      const owner = { topic: original.topic, topicId }
      key = (await this.#canStoreOwners(session, target.table))
        ? await this.#choose(session, target, routed, owner)
        : this.#chooseUnstored(target.table, routed, owner)
      this.#keys.set(id, key)
    }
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
      const risk = 'Without it, a recreated topic or topics that a router merges can overwrite rows'
      this.#context.setWarning(subject, `${(error as Error).message}. ${risk}`)
      return false
    }
  }

  /** A user who may not create tables keeps the routed name. This task at least refuses the collisions that it sees. */
  #chooseUnstored(table: TableId, routed: string, owner: Owner): string {
    const id = JSON.stringify([tableLabel(table), routed])
    const first = this.#unstoredOwners.get(id) ?? owner
    this.#unstoredOwners.set(id, first)
    if (isSameTopic(owner, first)) return routed
    throw new Error(
      `Topic ${owner.topic} would overwrite the rows of ${first.topic === owner.topic ? 'its predecessor' : first.topic} in table ${tableLabel(table)}; write it to another table`,
    )
  }

  async #choose(session: Session, target: Layout, routed: string, owner: Owner): Promise<string> {
    const candidates = [...new Set([routed, owner.topic, `${owner.topic}@${owner.topicId}`])]
    let owners = await this.#fetchOwners(session, target.table)
    const owned = candidates.find((key) => isSameTopic(owner, owners.get(key)))
    if (owned !== undefined) return owned

    for (const key of candidates) {
      if (owners.has(key)) continue
      const highest = await this.#fetchHighestOffsets(session, target, key)
      const isFree =
        highest.size === 0
          ? key !== routed || key === owner.topic
          : await this.#contains(owner.topic, highest)
      if (!isFree) continue

      // Another task may claim it at the same time. The primary key decides.
      await this.#claim(session, target.table, key, owner)
      owners = await this.#fetchOwners(session, target.table)
      if (isSameTopic(owner, owners.get(key))) return key
    }
    throw new Error(
      `Topic ${owner.topic} would overwrite another topic's rows in table ${tableLabel(target.table)}; write it to another table`,
    )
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
