/** Knows which records each object holds, checks every deletion against the timelines, and injects the loss of objects. */
import assert from 'node:assert/strict'
import { valuesIn, valuesOnDisk } from './timeline.ts'

const KINDS = [
  /\.segment$/,
  /\/packs\//,
  /\.manifest$/,
  /\/manifests\//,
  /\/catalogs\//,
  /\/owner$|^writers\//,
]

const isSegment = (key: string) => key.endsWith('.segment')

export class BucketWatch {
  /** The timelines that are running, or whose disks wait to be started. */
  timelines = []
  /** The timeline that first sent each key, and when. */
  origins = new Map()
  /** The values whose segment a fault has taken. */
  lostValues = new Set()
  deletionCount = 0
  isFull = false
  /** The values in each intact object that has any. */
  #contents = new Map()
  #damagedKeys = []
  #violation = null
  #store

  attach(store) {
    this.#store = store
    store.onChanged = (key) => {
      const before = this.#contents.get(key) ?? []
      const after = store.objects.has(key) ? valuesIn(store.objects.get(key)) : []
      if (after.length > 0) this.#contents.set(key, after)
      else this.#contents.delete(key)

      // An object that is written again without some of its records counts too.
      const removed = before.filter((value) => !after.includes(value))
      if (removed.length > 0) this.#onRemoved(key, removed)
    }
  }

  /** The store as the brokers of `timelineOf()` see it. */
  wrap(connected, timelineOf) {
    const put = async (key, body) => {
      if (this.isFull) {
        await connected.get(key)
        throw new Error('The quota of the bucket is exceeded')
      }
      const timeline = timelineOf()
      if (!this.origins.has(key)) this.origins.set(key, { timeline, sentMs: timeline.nowMs })
      await connected.put(key, body)
    }
    return { ...connected, put }
  }

  keysWith(value: string): string[] {
    return [...this.#contents].filter(([, values]) => values.includes(value)).map(([key]) => key)
  }

  isInSegment(value: string): boolean {
    return this.keysWith(value).some(isSegment)
  }

  hasLostManifest({ stage }, topic: string): boolean {
    const topicId = stage.imageOf().topicIds.get(topic)
    return this.#damagedKeys.some((key) => key.includes(topicId) && key.endsWith('.manifest'))
  }

  /** The objects that hold only such values. */
  keysWithOnly(values: Set<string>): string[] {
    return [...this.#contents]
      .filter(([, held]) => held.every((value) => values.has(value)))
      .map(([key]) => key)
  }

  #onRemoved(key: string, values: string[]) {
    this.deletionCount++
    for (const timeline of this.timelines)
      for (const record of timeline.retained) {
        if (!values.includes(record.value) || this.#mayRemove(key, timeline, record)) continue
        timeline.note(`Deleted the only copy of ${record.value}`)
        this.#violation ??= `only copy: ${key} was deleted, and ${timeline.name} retains ${JSON.stringify(record)}`
      }
  }

  #mayRemove(key: string, { stage }, { topic, value, isAfterLastPoint }): boolean {
    if (stage.simulation.nodes.some((node) => valuesOnDisk(node, topic).includes(value))) return true
    // A pack is no substitute for a segment, because consumers cannot read it.
    if (isSegment(key)) return this.isInSegment(value)
    // Backups promise nothing for a record that was in no point, or that they have left to tiered storage.
    return this.keysWith(value).length > 0 || isAfterLastPoint || this.lostValues.has(value)
  }

  /** Deletes, truncates or alters one object. */
  damage(timeline) {
    const { objects } = this.#store
    const { random } = timeline
    const byKind = KINDS.map((kind) => [...objects.keys()].filter((key) => kind.test(key))).filter(
      (keys) => keys.length > 0,
    )
    if (byKind.length === 0) return
    // Some faults take records that only the bucket has.
    const retained = timeline.retained.filter(
      ({ topic, value }) => !valuesOnDisk(timeline.stage.simulation.node(1), topic).includes(value),
    )
    const needed = retained.flatMap(({ value }) => this.keysWith(value))
    const keys = needed.length > 0 && random.chance(0.3) ? needed : timeline.pick(byKind)
    const key = random.chance(0.4) ? keys.at(-1) : timeline.pick(keys)
    if (isSegment(key)) for (const value of this.#contents.get(key) ?? []) this.lostValues.add(value)
    this.#damagedKeys.push(key)
    this.#contents.delete(key)

    const body = Buffer.from(objects.get(key))
    const fault =
      body.length === 0 ? 'delete' : timeline.pick(['delete', 'delete', 'flip', 'flip', 'truncate'])
    timeline.note(`Injecting a fault: ${fault} ${key}`)
    if (fault === 'flip') body[random.below(body.length)] ^= 1 << random.below(8)
    if (fault === 'delete') objects.delete(key)
    else objects.set(key, fault === 'flip' ? body : body.subarray(0, random.below(body.length)))
  }

  check() {
    assert.ok(this.#violation === null, this.#violation ?? '')
  }
}
