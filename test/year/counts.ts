/** Counts what could pile up, and finds the counts that do not level off. */
import { Session } from 'node:inspector/promises'
import { inspect, types } from 'node:util'
import { MemoryFile } from '../../src/runtime/memory/memory-file.ts'
import { DATA } from '../../src/simulation/simulated-node.ts'
import { PooledFile } from '../../src/storage/segment/open-files.ts'
import { Segment } from '../../src/storage/segment/segment.ts'

/** A count may rise by this much from one quarter to the next: by the amount, or by the share if that is more. */
const TOLERANCES = {
  files: { amount: 1, share: 0.02 },
  // How many packs stay in use depends on the timing of the uploads. A quarter's mean is typically three above or below the year's.
  packs: { amount: 4, share: 0.02 },
  bytes: { amount: 500, share: 0.1 },
  timers: { amount: 2, share: 0.02 },
  series: { amount: 5, share: 0 },
  lines: { amount: 1, share: 0.1 },
  objects: { amount: 10, share: 0.05 },
  entries: { amount: 2, share: 0.01 },
}
/** Smaller collections count only in the total. */
const FOLLOWED_SIZE_MIN = 8
const COUNTS_MAX = 20_000
export const QUARTER_DAYS = 91

/** Every object of this process, after a full garbage collection. */
async function liveObjects(): Promise<object[]> {
  const session = new Session()
  session.connect()
  const { result } = await session.post('Runtime.evaluate', { expression: 'Object.prototype' })
  const { objects } = await session.post('Runtime.queryObjects', { prototypeObjectId: result.objectId })
  const functionDeclaration = 'function () { globalThis.liveObjects = this }'
  await session.post('Runtime.callFunctionOn', { objectId: objects.objectId, functionDeclaration })
  session.disconnect()
  const all = globalThis.liveObjects
  globalThis.liveObjects = undefined
  return all
}

function sizeOf(object, prototype): number {
  if (prototype === Array.prototype) return object.length
  if (prototype !== Map.prototype && prototype !== Set.prototype) return 0
  return types.isMap(object) || types.isSet(object) ? object.size : 0
}

/** Files are counted by their names. */
function holdsFiles(collection): boolean {
  const [first] = collection.values()
  return first instanceof MemoryFile || first instanceof PooledFile || first instanceof Segment
}

function* filesIn(disk, directory: string) {
  for (const { name } of disk.list(directory)) {
    const path = `${directory}/${name}`
    const { kind, sizeBytes } = disk.status(path)
    if (kind === 'file') yield { path, sizeBytes }
    else yield* filesIn(disk, path)
  }
}

/** Paths that differ only in a number or an id count together. */
const kindOf = (path: string) =>
  path.replaceAll(/(?<=[/.])(?=[\w-]*[A-Z])[\w-]{22}(?![\w-])|[0-9a-f]{32}|\d+/g, 'N')

function median(values: Float64Array): number {
  return values.toSorted()[values.length >> 1]
}

/** Keeps the mean of each count in each of four quarters, and the metric series of each day. */
export class Counts {
  /** The first of each count's four sums. They are in one typed array, which adds nothing to a census. */
  readonly #indexes = new Map<string, number>()
  readonly #sums = new Float64Array(4 * COUNTS_MAX)
  readonly #dayCounts = new Float64Array(4)
  readonly #collectionNames = new WeakMap<object, string>()
  readonly #dailySeries = new Map<string, Float64Array[]>()

  async addDay(quarter: number, { virtual, calendar, bucket, countSeries, services }, logLines: string[]) {
    this.#dayCounts[quarter]++
    for (const cluster of ['kafka', 'copy'])
      for (const { disk } of virtual.simulation(cluster).nodes)
        for (const { path, sizeBytes } of filesIn(disk, DATA))
          this.#addFile(quarter, `${cluster}:${path}`, sizeBytes)
    for (const [key, body] of bucket.objects) this.#addFile(quarter, `bucket:/${key}`, body.length)

    for (const node of virtual.simulation().nodes)
      this.#addSeries(quarter, node.host, await countSeries(node))
    for (const [name, { call }] of Object.entries(services))
      this.#addSeries(quarter, name, (await call('GET /metrics')).text.match(/^\w/gm).length)
    this.#add(quarter, 'timers of all processes', calendar.timerCount)
    for (const line of logLines) this.#add(quarter, `lines of ${line.split(' ')[0]}`, 1)
  }

  /** Counts the objects of each class, and the entries of each map, set and array. It takes seconds, so call it once in a quarter. */
  async addCensus(quarter: number, { bucket }) {
    const countByPrototype = new Map()
    let entryCount = 0
    for (const object of await liveObjects()) {
      // The bucket's objects are counted each day, by their names. One day's count of them varies too much.
      if (object === this.#indexes || object === countByPrototype || object === bucket.objects) continue
      const prototype = Object.getPrototypeOf(object)
      countByPrototype.set(prototype, (countByPrototype.get(prototype) ?? 0) + 1)
      const size = sizeOf(object, prototype)
      entryCount += size
      if (size >= FOLLOWED_SIZE_MIN && !holdsFiles(object)) this.#add(quarter, this.#nameOf(object), size)
    }

    for (const [prototype, count] of countByPrototype)
      this.#add(quarter, `objects of ${prototype.constructor?.name}`, count)
    this.#add(quarter, 'entries of all collections', entryCount)
  }

  /** The quarters have the same work, so a leak rises in each. After the warm-up it rises evenly, unlike a count that only varies. */
  growing(): string[] {
    return [...this.#levels()].flatMap(([name, levels]) => {
      const rises = levels.slice(1).map((level, quarter) => level - levels[quarter])
      const { amount, share } = TOLERANCES[name.split(' ')[0]]
      const isRising = rises.every((rise) => rise > Math.max(amount, share * levels[1]))
      const isEven = Math.max(rises[1], rises[2]) <= 2 * Math.min(rises[1], rises[2])
      return isRising && isEven ? `${name}: ${levels.map(Math.round).join(', ')}` : []
    })
  }

  /** Each count's level in the four quarters. */
  *#levels(): Generator<[string, number[]]> {
    for (const [name, index] of this.#indexes) {
      const isDaily = !/^(objects|entries) /.test(name)
      yield [
        name,
        [...this.#dayCounts].map((days, quarter) => this.#sums[index + quarter] / (isDaily ? days : 1)),
      ]
    }
    // A node gains series at once when it becomes the controller. Means would spread that step over the quarters.
    for (const [name, quarters] of this.#dailySeries) yield [`series of ${name}`, quarters.map(median)]
  }

  #addSeries(quarter: number, name: string, count: number) {
    if (!this.#dailySeries.has(name))
      this.#dailySeries.set(
        name,
        Array.from(this.#dayCounts, () => new Float64Array(QUARTER_DAYS)),
      )
    this.#dailySeries.get(name)[quarter][this.#dayCounts[quarter] - 1] = count
  }

  /** Its first entry is the best hint at its owner. */
  #nameOf(collection): string {
    if (!this.#collectionNames.has(collection)) {
      const [first] = collection
      const hint = inspect(first, { depth: 1, customInspect: false }).replaceAll(/\s+/g, ' ').slice(0, 160)
      this.#collectionNames.set(collection, `entries of collection ${this.#indexes.size}, such as ${hint}`)
    }
    return this.#collectionNames.get(collection)
  }

  #addFile(quarter: number, path: string, sizeBytes: number) {
    const unit = path.includes('/packs/') ? 'packs' : 'files'
    this.#add(quarter, `${unit} like ${kindOf(path)}`, 1)
    this.#add(quarter, `bytes in ${kindOf(path)}`, sizeBytes)
  }

  #add(quarter: number, name: string, value: number) {
    if (this.#indexes.size === COUNTS_MAX)
      throw new Error(`More than ${COUNTS_MAX} counts, the last being ${name}`)
    if (!this.#indexes.has(name)) this.#indexes.set(name, 4 * this.#indexes.size)
    this.#sums[this.#indexes.get(name) + quarter] += value
  }
}
