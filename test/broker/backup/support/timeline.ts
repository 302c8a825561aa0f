/**
 * One history of a cluster as its clients saw it: a workload, and the model of its acknowledged records.
 *
 * A recovery, a rollback or a copy of the disks starts another timeline. Every value is unique, so the model finds the copies of
 * a record by searching the bytes of objects and logs, without any manifest.
 */
import assert from 'node:assert/strict'
import { Client } from '../../../../src/client/client.ts'
import { DATA } from '../../../../src/simulation/simulated-node.ts'

export const NEVER = Number.POSITIVE_INFINITY
const PLAIN = { 'segment.ms': '400', 'file.delete.delay.ms': '0' }
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.ms': '200' }

export const valuesIn = (bytes: Buffer): string[] => bytes.toString('latin1').match(/<record \w+-\d+>/g) ?? []

export function valuesOnDisk(node, topic: string): string[] {
  return node.disk.status(`${DATA}/${topic}-0`) === null ? [] : valuesIn(node.segmentBytes(topic, 0))
}

export class Timeline {
  /** Whether each existing topic is tiered. Each has one partition, and no name is used twice. */
  topics = new Map<string, boolean>()
  /**
   * `releasedMs` is when the deletion of a record was requested, and `deletedMs` when that was confirmed. A record that
   * `isStranded` belongs to a lost timeline: this one need not serve it, and must not destroy it.
   */
  records = []
  /** A copy that this timeline cannot know of yet, and whose records its deletions may therefore take. */
  unnoticedCopy = null
  #count = 0

  constructor(name: string, stage) {
    this.name = name
    this.stage = stage
    this.random = stage.simulation.random.stream(`timeline-${name}`)
    this.cluster = stage.simulation.client(name, { retryMs: 60_000 })
    this.client = new Client(this.cluster)
    this.producer = this.client.producer()
  }

  get nowMs(): number {
    return this.stage.clock.wallMs()
  }

  get retained() {
    return this.records.filter(({ releasedMs }) => releasedMs === NEVER)
  }

  servedIn(topic: string) {
    return this.retained.filter((record) => record.topic === topic && !record.isStranded)
  }

  pick(all) {
    return all[this.random.below(all.length)]
  }

  note(text: string) {
    this.stage.simulation.transcript.logOf(this.name).info(text)
  }

  /** A crash may have broken the connection. `doneCode` is the error of a request that has taken effect before. */
  #request(send, doneCode: string) {
    const attempt = () => send().catch((error) => (error.code === doneCode ? null : Promise.reject(error)))
    return this.stage.run(this.cluster.retrying(attempt))
  }

  async createTopic(isTiered: boolean): Promise<string> {
    const name = `${this.name}-${this.#count++}`
    const replicas = [this.stage.simulation.nodes.map(({ id }) => id)]
    const topic = { name, replicas, configs: { ...PLAIN, ...(isTiered && TIERED) } }
    await this.#request(() => this.client.admin.createTopics([topic]), 'TOPIC_ALREADY_EXISTS')
    this.topics.set(name, isTiered)
    this.note(`Created ${name}, ${isTiered ? 'tiered' : 'plain'}`)
    return name
  }

  async enableTiering(name: string) {
    this.note(`Enabling tiering for ${name}`)
    await this.stage.run(this.client.admin.alterConfigs([{ type: 'topic', name, set: TIERED }]))
    this.topics.set(name, true)
  }

  async write(topic: string) {
    const value = `<record ${this.name}-${this.#count++}>`
    const sentMs = this.nowMs
    const { offset } = await this.producer.send(topic, { partition: 0, value })
    this.note(`Wrote ${value} at ${topic}@${offset}`)
    this.records.push({
      topic,
      offset,
      value,
      sentMs,
      ackedMs: this.nowMs,
      releasedMs: NEVER,
      deletedMs: NEVER,
    })
  }

  writeToAll() {
    return this.stage.run(Promise.all([...this.topics.keys()].map((topic) => this.write(topic))))
  }

  async deleteRecords(topic: string) {
    const served = this.servedIn(topic)
    if (served.length === 0) return
    const offset = this.pick(served).offset + 1
    await this.#delete(topic, offset, () =>
      this.client.admin.deleteRecords([{ topic, partition: 0, offset }]),
    )
  }

  async deleteTopic(topic: string) {
    this.topics.delete(topic)
    await this.#delete(topic, NEVER, () => this.client.admin.deleteTopics([topic]))
  }

  async #delete(topic: string, endOffset: number, request) {
    const isCovered = (record) => record.topic === topic && record.offset < endOffset
    const covered = this.records.filter(isCovered)
    const shared = this.unnoticedCopy?.records.filter(isCovered) ?? []
    for (const record of [...covered, ...shared]) record.releasedMs = Math.min(record.releasedMs, this.nowMs)

    this.note(`Deleting ${topic} below ${endOffset}`)
    await this.#request(request, 'UNKNOWN_TOPIC_OR_PARTITION')
    for (const record of covered) record.deletedMs = Math.min(record.deletedMs, this.nowMs)
  }

  /** Writes to every topic, and may change or delete one. */
  async step() {
    await this.writeToAll()
    const topic = this.pick([...this.topics.keys()])
    const roll = this.random.below(12)
    if (this.topics.size < 2 || (roll === 0 && this.topics.size < 4))
      await this.createTopic(this.random.chance(0.7))
    else if (roll === 1) await this.deleteTopic(topic)
    else if (roll === 2) await this.enableTiering(topic)
    else if (roll < 6) await this.deleteRecords(topic)
  }

  /** The timeline of disks that know `topics`. It must serve the records that `survives` accepts. */
  fork(name: string, stage, topics, survives) {
    const next = new Timeline(name, stage)
    next.topics = new Map(topics)
    // The disks may have missed a deletion, so deleted records may return.
    next.records = this.records.map((record) => ({
      ...record,
      deletedMs: NEVER,
      isStranded: !(topics.has(record.topic) && survives(record)),
    }))
    return next
  }

  /** Reads from the first record that must be served. */
  async checkServed(topic: string) {
    const expected = this.servedIn(topic)
    if (expected.length === 0) return
    const found = await this.stage
      .run(readFrom(this.client, topic, expected[0].offset), 30_000)
      .catch((error) => assert.fail(`served records: ${this.name} cannot read ${topic}: ${error.message}`))
    for (const { offset, value } of expected)
      assert.ok(
        found.get(offset) === value,
        `served records: ${this.name} has ${found.get(offset)} for ${value} at ${topic}@${offset}`,
      )
  }

  /** `found` has the values by offset of a copy that was taken between the two times. */
  checkRestored(topic: string, found, fromMs: number, toMs: number) {
    const unexplained = new Map(found)
    for (const record of this.records.filter((one) => one.topic === topic)) {
      const { offset, value } = record
      const isPresent = found.get(offset) === value
      const isRequired = !record.isStranded && record.ackedMs < fromMs && record.releasedMs > toMs
      assert.ok(isPresent || !isRequired, `it lacks ${value} at ${topic}@${offset}`)
      if (isPresent && record.sentMs <= toMs && record.deletedMs >= fromMs) unexplained.delete(offset)
    }
    assert.ok(unexplained.size === 0, `it must not have ${[...unexplained].join(' ')} in ${topic}`)
  }
}

/** The values by offset. */
export async function readFrom(client, topic: string, fromOffset = undefined) {
  const partition = { topic, partition: 0 }
  const offset = fromOffset ?? (await client.admin.listOffsets([partition], 'earliest'))[0].offset
  const [end] = await client.admin.listOffsets([partition], 'latest')
  const found = new Map()
  await using consumer = client.consumer({ offsetReset: 'none', fetchMaxWaitMs: 50 })
  consumer.assign([{ ...partition, offset }])
  while ((consumer.position(partition) ?? offset) < end.offset)
    for (const { records } of await consumer.poll({ timeoutMs: 200 }))
      for (const record of records) found.set(record.offset, String(record.value))
  return found
}
