/**
 * Interrupts one operation at every disk call that it makes.
 *
 * The disk is copied before each call and after the last, which is what a kill would leave. Each copy also
 * goes through every distinct power loss outcome (`survivals.ts`). The operation is then rerun once per call
 * and possible error, including short writes. Every resulting disk is loaded, checked against the ledger,
 * written to, powered off and checked again.
 */
import { createHash } from 'node:crypto'
import type { DiskErrorCode } from '../../../src/runtime/disk.ts'
import type { DiskFault, DiskOperation, MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { Ledger } from './ledger.ts'
import { appendAgain, type Behaviour, type Operation } from './operation.ts'
import { frozenCopy, Scene, type Setting } from './scene.ts'
import { survivalsOf } from './survivals.ts'

export interface Row {
  readonly operation: string
  /** The number of disk calls in a run without faults. */
  readonly calls: number
  readonly callsByKind: ReadonlyMap<DiskOperation, number>
  /** The number of crash points: one before each call and one after the last. */
  readonly boundaries: number
  /** The number of power loss outcomes tried. */
  readonly powerCuts: number
  /** The number of distinct disks checked. */
  readonly images: number
  /** The number of injected errors. */
  readonly errors: number
  readonly callsFailed: number
  readonly violations: readonly string[]
}

interface Point {
  readonly call: string
  readonly disk: MemoryDisk
  readonly ledger: Ledger
  readonly nowMs: number
}

const SETTING: Setting = {
  config: { segmentBytes: 1_000, indexIntervalBytes: 300, fileDeleteDelayMs: 20 },
  directories: ['/data'],
}
const SHORT_WRITE_BYTES = 20
/** An operation that hit a full disk retries within this time. */
const RETRY_MS = 700
const losesAll = {
  keepsNames: () => false,
  content: () => ({ keptSteps: 0, tornBytes: 0, losesSector: () => true }),
}
const baseline: Behaviour = () => null

class Walk {
  readonly #operation: Operation
  readonly #setting: Setting
  readonly #behaviour: Behaviour
  /** Fingerprints of the disk and ledger pairs already checked. */
  readonly #checked = new Set<string>()
  readonly violations: string[] = []
  powerCuts = 0
  images = 0

  constructor(operation: Operation, behaviour: Behaviour) {
    this.#operation = operation
    this.#setting = { ...SETTING, ...operation.setting }
    this.#behaviour = behaviour
  }

  async prepared(): Promise<Scene> {
    const scene = new Scene(this.#setting)
    await this.#operation.prepare(scene)
    if (scene.errors.length > 0) throw new Error(`not prepared: ${scene.errors.join()}`)
    return scene
  }

  /** Runs the operation once, calling `hook` before each disk call. */
  async once(scene: Scene, hook: Behaviour): Promise<void> {
    scene.world.disk.fault = (operation, path) => hook(operation, path) ?? this.#behaviour(operation, path)
    await this.#operation.run(scene)
    scene.world.disk.fault = () => null
  }

  async points(): Promise<Point[]> {
    const scene = await this.prepared()
    const points: Point[] = []
    const keep = (call: string): void => void points.push(pointAt(scene, call))
    await this.once(scene, (operation, path) => {
      keep(`${operation} ${path}`)
      return null
    })
    keep('the end')
    return points
  }

  /** Checks a kill and every power loss outcome at this point. */
  async stopAt(point: Point): Promise<void> {
    await this.check(point, `killed before ${point.call}`)
    for (const [index, survival] of survivalsOf(point.disk, this.#operation.needsOrder).entries()) {
      this.powerCuts++
      const disk = frozenCopy(point.disk)
      disk.crashLeaving(survival)
      await this.check({ ...point, disk }, `power cut ${index} before ${point.call}`)
    }
  }

  async check(point: Point, where: string): Promise<void> {
    const key = `${fingerprintOf(point.disk)} ${point.ledger.fingerprint}`
    if (this.#checked.has(key)) return
    this.#checked.add(key)
    this.images++
    try {
      await this.#restart(point)
    } catch (error) {
      this.violations.push(`${where}: ${error instanceof Error ? error.message : String(error)}`)
    }
  }

  async #restart({ disk, ledger, nowMs }: Point): Promise<void> {
    const scene = new Scene(this.#setting, disk, new Ledger(ledger), nowMs)
    await this.#started(scene)
    await this.again(scene)
    scene.check()
    const left = pointAt(scene, '')
    left.disk.crashLeaving(losesAll)
    await this.#started(new Scene(this.#setting, left.disk, left.ledger, left.nowMs))
  }

  async #started(scene: Scene): Promise<void> {
    const loaded = await scene.start()
    scene.check()
    this.#operation.check?.(scene, loaded)
  }

  again(scene: Scene): Promise<void> {
    return (this.#operation.again ?? appendAgain)(scene)
  }

  /** Runs the operation with one failing call. Returns whether that call was reached. */
  async failing(index: number, fault: DiskFault, name: string): Promise<boolean> {
    const scene = await this.prepared()
    let asked = 0
    let call: string | null = null
    let inside: Point | null = null
    await this.once(scene, (operation, path) => {
      // This is the disk that a kill in the middle of the write would leave.
      if (call !== null) inside ??= pointAt(scene, call)
      if (asked++ !== index) return null
      call = `${operation} ${path}`
      return fault
    })
    const where = `${name} of ${call}`
    if (inside !== null && typeof fault === 'object') await this.check(inside, `killed inside ${call}`)
    const left = pointAt(scene, where)
    await this.check(left, `killed after ${where}`)
    const disk = frozenCopy(left.disk)
    disk.crashLeaving(losesAll)
    await this.check({ ...left, disk }, `power cut after ${where}`)
    if (scene.failures.length === 0 && !scene.isOver) await this.#checkStillUsable(scene, where)
    return call !== null
  }

  /** No directory went offline, so the same incarnation must keep working. */
  async #checkStillUsable(scene: Scene, where: string): Promise<void> {
    try {
      await scene.pass(RETRY_MS)
      await this.again(scene)
      scene.check()
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error)
      this.violations.push(`without a restart after ${where}: ${reason}`)
    }
  }
}

function pointAt(scene: Scene, call: string): Point {
  return { call, disk: scene.frozen(), ledger: new Ledger(scene.ledger), nowMs: scene.world.clock.nowMs }
}

/** The errors that a call can return on Linux. */
function faultsOf(operation: DiskOperation): (readonly [name: string, fault: DiskFault])[] {
  const failing = (code: DiskErrorCode) => [code, code] as const
  const short = (code: DiskErrorCode) =>
    [`${code} mid-write`, { kind: 'short-write', code, writtenBytes: SHORT_WRITE_BYTES }] as const
  switch (operation) {
    case 'read':
    case 'list':
      return [failing('EIO')]
    case 'write':
      return [failing('EIO'), failing('ENOSPC'), short('EIO'), short('ENOSPC')]
    case 'open':
    case 'truncate':
    case 'sync':
    case 'rename':
    case 'remove':
    case 'makeDirectory':
    case 'syncDirectory':
      return [failing('EIO'), failing('ENOSPC')]
  }
}

/** A hash of all names, sizes and contents. */
function fingerprintOf(disk: MemoryDisk): string {
  const hash = createHash('sha1')
  const take = (path: string): void => {
    const entries = disk.list(path).sort((one, other) => (one.name < other.name ? -1 : 1))
    for (const { name, kind } of entries) {
      const inside = `${path}/${name}`
      hash.update(`${inside}\n`)
      if (kind === 'directory') take(inside)
      else takeFile(inside)
    }
  }
  const takeFile = (path: string): void => {
    const file = disk.open(path, 'read')
    const bytes = Buffer.alloc(file.sizeBytes())
    file.readSync(bytes, 0, bytes.length, 0)
    hash.update(`${bytes.length}\n`).update(bytes)
  }
  take('')
  return hash.digest('base64')
}

export async function walk(
  name: string,
  operation: Operation,
  behaviour = operation.behaviour ?? baseline,
): Promise<Row> {
  const taken = new Walk(operation, behaviour)
  const callsByKind = await countCalls(taken, behaviour)
  const points = await taken.points()
  for (const point of points) await taken.stopAt(point)
  let errors = 0
  let callsFailed = 0
  for (const [index, { call }] of points.slice(0, -1).entries()) {
    let wasMade = false
    for (const [error, fault] of faultsOf(call.split(' ')[0] as DiskOperation)) {
      errors++
      wasMade = (await taken.failing(index, fault, error)) || wasMade
    }
    if (wasMade) callsFailed++
  }
  const { violations, powerCuts, images } = taken
  const calls = [...callsByKind.values()].reduce((sum, count) => sum + count, 0)
  return {
    operation: name,
    calls,
    callsByKind,
    boundaries: points.length,
    powerCuts,
    images,
    errors,
    callsFailed,
    violations,
  }
}

/** Uses the disk's own counters, which exclude failed calls. */
async function countCalls(taken: Walk, behaviour: Behaviour): Promise<Map<DiskOperation, number>> {
  const scene = await taken.prepared()
  const before = new Map(scene.world.disk.counts)
  const refused: DiskOperation[] = []
  await taken.once(scene, (operation, path) => {
    if (typeof behaviour(operation, path) === 'string') refused.push(operation)
    return null
  })
  const made = new Map(scene.world.disk.counts)
  for (const kind of refused) made.set(kind, (made.get(kind) ?? 0) + 1)
  return new Map(
    [...made]
      .map(([kind, count]) => [kind, count - (before.get(kind) ?? 0)] as const)
      .filter(([, count]) => count > 0),
  )
}
