/** Turns the slot's messages into events and offsets. */

import { messageOf } from '../../../../../common/errors.ts'
import type { SourceRecord, Struct } from '../../../api/index.ts'
import type { TableId } from '../common/filters.ts'
import type { Backfill } from './backfill.ts'
import { type Connection, quote } from './connection.ts'
import { Feedback } from './feedback.ts'
import { messageBuilderOf } from './logical-messages.ts'
import {
  type Commit,
  isDelivered,
  type MessageType,
  type Position,
  type Progress,
  streamOffset,
} from './offsets.ts'
import {
  decodeMessage,
  formatLsn,
  type LogicalMessage,
  lsnOf,
  type Message,
  type RowMessage,
} from './pgoutput.ts'
import type { Relations } from './relations.ts'
import { type Place, type Session, sourceOf } from './session.ts'

const MESSAGE_TYPES = { c: 'INSERT', u: 'UPDATE', d: 'DELETE' } as const
const NO_TABLE: TableId = { namespace: '', name: '' }

interface Transaction {
  readonly xid: bigint
  readonly timeUs: bigint
  origin?: Place['origin']
  /** The last message. */
  progress: Progress
  hasRecords: boolean
}

export interface StreamStart {
  readonly lsn: bigint
  /** Null unless the stream continues from it. */
  readonly position: Position | null
  readonly relations: Relations
  readonly backfill: Backfill
}

export class ChangeStream {
  readonly #session: Session
  readonly #replication: Connection
  readonly #feedback: Feedback
  readonly #relations: Relations
  readonly #backfill: Backfill
  readonly #buildMessage: ReturnType<typeof messageBuilderOf>
  /** Every transaction that committed before it has been queued. */
  #lsn: bigint
  #previousCommit: bigint | null
  /** The part of the next transaction that an earlier attempt has queued. */
  #delivered: Progress | null
  #transaction: Transaction | null = null
  #lastCommit: Commit

  constructor(
    session: Session,
    replication: Connection,
    { lsn, position, relations, backfill }: StreamStart,
  ) {
    this.#session = session
    this.#replication = replication
    this.#feedback = new Feedback(session, replication)
    this.#relations = relations
    this.#backfill = backfill
    this.#buildMessage = messageBuilderOf(session)
    this.#lsn = lsn
    this.#previousCommit = position?.commitLsn ?? null
    this.#lastCommit = position?.lastCommit ?? { lsn, timeUs: null }
    this.#delivered = position?.progress ?? null
  }

  /** Runs until the session ends. */
  async run(): Promise<void> {
    const { 'slot.name': slot, 'publication.name': publication } = this.#session.config
    const options = `proto_version '1', publication_names '${quote(publication).replaceAll("'", "''")}', messages 'true'`
    this.#replication.startCopy(
      `START_REPLICATION SLOT ${quote(slot)} LOGICAL ${formatLsn(this.#lsn)} (${options})`,
    )

    // The server takes feedback only once it has started to copy.
    const first = await this.#replication.receive()
    this.#feedback.receivedLsn = this.#lsn
    this.#session.host.attach({
      snapshots: this.#backfill.snapshots,
      events: this.#session.events,
      listTables: () => this.#backfill.fetchCaptured(),
      sourceOf: (table) => sourceOf(this.#session.config, table, this.#placeOf(this.#lsn), 'incremental'),
      wake: () => this.#feedback.send(true),
    })
    await Promise.race([this.#feedback.run(this.#lsn), this.#read(first)])
  }

  async #read(first: Buffer[]): Promise<void> {
    const { queue } = this.#session
    for (let messages = first; ; messages = await this.#replication.receive())
      for (const bytes of messages) {
        const pending = this.#handle(decodeMessage(bytes), lsnOf(bytes), bytes.length)
        if (pending !== undefined) await pending
        if (this.#transaction === null) await this.#betweenTransactions()
        if (queue.isFull) await queue.room()
      }
  }

  /** Returns a promise only if it must query the database. */
  #handle(message: Message, lsn: bigint, size: number): Promise<void> | undefined {
    switch (message.type) {
      case 'row':
        if (this.#relations.isAnnounced(message.relationId))
          return this.#resolve([message.relationId], message, lsn, size)
        return this.#onRow(message, lsn, size)
      case 'relation':
        this.#relations.announce(message.relation)
        break
      case 'begin':
        this.#lastCommit = { lsn: message.commitLsn, timeUs: message.timeUs }
        this.#onBegin(message.xid, message.timeUs, lsn)
        break
      case 'commit':
        this.#onCommit(lsn)
        break
      case 'truncate':
        if (message.relationIds.some((id) => this.#relations.isAnnounced(id)))
          return this.#resolve(message.relationIds, message, lsn, size)
        this.#onTruncate(message.relationIds, lsn)
        break
      case 'message':
        this.#onMessage(message, lsn, size)
        break
      case 'origin':
        this.#open.origin = message
        break
      case 'keepalive':
        if (this.#transaction === null) this.#advance(lsn)
        if (message.needsReply) this.#feedback.send(false)
        break
    }
    return undefined
  }

  async #resolve(relationIds: readonly number[], change: Message, lsn: bigint, size: number): Promise<void> {
    await this.#relations.resolve(relationIds, this.#open.xid)
    await this.#handle(change, lsn, size)
  }

  get #open(): Transaction {
    if (this.#transaction === null) throw new Error('pgoutput has sent a change outside a transaction')
    return this.#transaction
  }

  #onBegin(id: number, timeUs: bigint, lsn: bigint): void {
    const xid = BigInt(id)
    this.#transaction = { xid, timeUs, progress: { xid, lsn, type: 'BEGIN', rowCount: 0 }, hasRecords: false }
    this.#backfill.onTransaction(id)
    this.#emit(this.#session.events.begin(this.#transactionId(lsn), timeUs / 1000n), 0)
  }

  #onRow(message: RowMessage, lsn: bigint, size: number): Promise<void> | undefined {
    const isNew = this.#step(MESSAGE_TYPES[message.op], lsn)
    const change = this.#relations.changeOf(message)
    let records: SourceRecord[] = []
    if (change !== null) {
      const { table, before, after } = change
      const source = this.#sourceOf(table.description, lsn)
      records = this.#session.events.change(
        { table, op: message.op, before, after, source },
        this.#transactionId(lsn),
      )
      if (records.length > 0) this.#backfill.snapshots.onChange(table, before, after)
      if (before && after && table.hasKeyChanged(before, after) && table.omitsValueOf(after))
        this.#session.host.ledger.openGap(
          [table.name],
          'rows',
          'a row with a large value got another key, and only its old key has that value',
        )
    }

    // The offset that passes a signal must hold the snapshots that it requests.
    if (isNew && message.after !== null && this.#relations.isSignal(message))
      return this.#backfill.onSignal(message.after).then(() => this.#emit(records, size))
    this.#emit(records, size)
    return undefined
  }

  #onTruncate(relationIds: readonly number[], lsn: bigint): void {
    const { config, host } = this.#session
    this.#step('TRUNCATE', lsn)
    const tables = relationIds.flatMap((id) => this.#relations.tableOf(id) ?? [])
    if (config['skipped.operations'].includes('t'))
      host.ledger.openGap(
        tables.map(({ name }) => name),
        'deletes',
        'it was truncated, and skipped.operations omits that event',
      )

    const records = tables.flatMap((table) => {
      const source = this.#sourceOf(table.description, lsn)
      this.#backfill.snapshots.onChange(table, null, null)
      return this.#session.events.change(
        { table, op: 't', before: null, after: null, source },
        this.#transactionId(lsn),
      )
    })
    this.#emit(records, 0)
  }

  #onMessage(message: LogicalMessage, lsn: bigint, size: number): void {
    if (this.#transaction === null) {
      this.#previousCommit = lsn
      this.#advance(lsn)
      this.#push(this.#buildMessage(message, this.#sourceOf(NO_TABLE, lsn), ''), this.#delivered, size)
      return
    }
    this.#step('MESSAGE', lsn)
    this.#emit(this.#buildMessage(message, this.#sourceOf(NO_TABLE, lsn), this.#transactionId(lsn)), size)
  }

  #onCommit(lsn: bigint): void {
    const { timeUs, hasRecords } = this.#open
    const records = this.#session.events.end(this.#transactionId(lsn), timeUs / 1000n)
    this.#transaction = null
    this.#delivered = null
    this.#previousCommit = lsn
    this.#advance(lsn)
    if (hasRecords || records.length > 0) this.#push(records, null, 0)
  }

  async #betweenTransactions(): Promise<void> {
    const { config, events } = this.#session
    const chunk = this.#backfill.closeChunk(this.#lsn)
    if (chunk !== null) {
      const { table, rows } = chunk
      const source = sourceOf(config, table.description, this.#placeOf(this.#lsn), 'incremental')
      const records = rows.flatMap((after) => events.change({ table, op: 'r', before: null, after, source }))
      this.#push(records, this.#delivered, 0)
    }

    const heartbeat = events.heartbeat()
    if (heartbeat.length > 0) await this.#beat(heartbeat)

    // The check's offset also lets the slot advance while the captured tables are quiet.
    while (this.#backfill.isCheckDue)
      await this.#backfill.check(this.#lsn, () => this.#push([], this.#delivered, 0))

    const request = this.#backfill.snapshots.next
    if (request === undefined) return
    await this.#backfill.openChunk(request)
    this.#feedback.send(true)
  }

  async #beat(records: readonly SourceRecord[]): Promise<void> {
    const { config, context, sql } = this.#session
    this.#push(records, this.#delivered, 0)
    if (config['heartbeat.action.query'] === '') return
    const failure = await sql.query(config['heartbeat.action.query']).then(() => null, messageOf)
    context.setWarning('heartbeats', failure && `heartbeat.action.query has failed: ${failure}`)
  }

  #advance(lsn: bigint): void {
    if (lsn <= this.#lsn) return
    this.#lsn = lsn
    this.#feedback.receivedLsn = lsn
  }

  /** Moves to the transaction's next message. Returns false if an earlier attempt has queued it. */
  #step(type: MessageType, lsn: bigint): boolean {
    const { xid, progress } = this.#open
    const earlierRows = progress.lsn === lsn ? progress.rowCount : 0
    this.#open.progress = { xid, lsn, type, rowCount: type === 'MESSAGE' ? 0 : earlierRows + 1 }
    return this.#isNew
  }

  get #isNew(): boolean {
    return this.#delivered === null || !isDelivered(this.#open.progress, this.#delivered)
  }

  /** Queues the records of the transaction's current message. */
  #emit(records: readonly SourceRecord[], size: number): void {
    if (records.length === 0 || !this.#isNew) return
    this.#open.hasRecords = true
    this.#push(records, this.#open.progress, size)
  }

  #push(records: readonly SourceRecord[], progress: Progress | null, size: number): void {
    const offset = Object.assign(
      streamOffset(this.#lsn, progress, this.#lastCommit),
      this.#backfill.snapshots.offsetFields,
    )
    this.#session.queue.push(records, offset, size)
  }

  #transactionId(lsn: bigint): string {
    return this.#session.config['provide.transaction.metadata'] ? `${this.#open.xid}:${lsn}` : ''
  }

  #placeOf(lsn: bigint): Place {
    const { xid = null, origin } = this.#transaction ?? {}
    const timeUs =
      this.#transaction?.timeUs ?? BigInt(Math.floor(this.#session.context.clock.wallMs())) * 1000n
    return { lsn, previousCommit: this.#previousCommit, xid, timeUs, origin }
  }

  #sourceOf(table: TableId, lsn: bigint): Struct {
    return sourceOf(this.#session.config, table, this.#placeOf(lsn), 'false')
  }
}
