/**
 * A file of the memory disk: its cached content, its durable content and the journal of changes between them.
 *
 * A `Survival` decides which unsynced changes a crash keeps. A failed sync discards the journal, as the
 * kernel marks those pages clean.
 */
import { type ContentStep, SECTOR_BYTES, type Survival } from './crash-survival.ts'

const NO_BYTES = Buffer.alloc(0)

/** A growable buffer with copy-on-write. */
class GrowingBytes {
  #bytes = NO_BYTES
  #isShared = true
  sizeBytes = 0

  copy(): GrowingBytes {
    const copied = new GrowingBytes()
    copied.#bytes = this.#bytes
    copied.sizeBytes = this.sizeBytes
    this.#isShared = true
    return copied
  }

  /** Unshares the buffer and grows it to `sizeBytes`. */
  #reserve(sizeBytes: number): void {
    const capacity = this.#bytes.length
    if (sizeBytes <= capacity && !this.#isShared) return
    const own = Buffer.alloc(sizeBytes <= capacity ? capacity : Math.max(sizeBytes, capacity * 2, 256))
    this.#bytes.copy(own, 0, 0, this.sizeBytes)
    this.#bytes = own
    this.#isShared = false
  }

  write(source: Buffer, position: number): void {
    this.#reserve(position + source.length)
    if (position > this.sizeBytes) this.#bytes.fill(0, this.sizeBytes, position)
    source.copy(this.#bytes, position)
    this.sizeBytes = Math.max(this.sizeBytes, position + source.length)
  }

  truncate(sizeBytes: number): void {
    if (sizeBytes > this.sizeBytes) {
      this.#reserve(sizeBytes)
      this.#bytes.fill(0, this.sizeBytes, sizeBytes)
    }
    this.sizeBytes = sizeBytes
  }

  /** A read-only view, valid until the next change. */
  slice(start: number, end: number): Buffer {
    return this.#bytes.subarray(start, end)
  }

  apply(step: ContentStep): void {
    if (step.kind === 'write') this.write(step.bytes, step.position)
    else this.truncate(step.sizeBytes)
  }

  read(target: Buffer, targetStart: number, length: number, position: number): number {
    const end = Math.min(position + length, this.sizeBytes)
    if (end <= position) return 0
    return this.#bytes.copy(target, targetStart, position, end)
  }
}

let changes = 0

/** A counter that increases across all disks. */
export function nextChange(): number {
  return ++changes
}

export class MemoryFile {
  /** Identifies the file to a `Survival`, also in copies of the disk. */
  readonly id: number
  /** Updated when the cached or the durable content changes. */
  lastChange = nextChange()
  modifiedMs = 0
  #cached = new GrowingBytes()
  #durable = new GrowingBytes()
  #journal: ContentStep[] = []
  /** Steps that have left the journal. It makes journal positions stable. */
  #settled = 0
  readonly #tracksDurability: boolean

  constructor(id: number, tracksDurability: boolean) {
    this.id = id
    this.#tracksDurability = tracksDurability
  }

  copy(): MemoryFile {
    const copied = new MemoryFile(this.id, this.#tracksDurability)
    copied.modifiedMs = this.modifiedMs
    copied.#cached = this.#cached.copy()
    copied.#durable = this.#durable.copy()
    copied.#journal = [...this.#journal]
    copied.#settled = this.#settled
    return copied
  }

  get sizeBytes(): number {
    return this.#cached.sizeBytes
  }

  /** Oldest first. */
  get unsynced(): readonly ContentStep[] {
    return this.#journal
  }

  read(target: Buffer, targetStart: number, length: number, position: number): number {
    return this.#cached.read(target, targetStart, length, position)
  }

  /** Reads the durable content and ignores newer cached bytes. */
  readStale(target: Buffer, targetStart: number, length: number, position: number): number {
    return this.#durable.read(target, targetStart, length, position)
  }

  write(source: Buffer, position: number): void {
    this.lastChange = nextChange()
    this.#cached.write(source, position)
    if (this.#tracksDurability) {
      this.#journal.push({ kind: 'write', position, bytes: Buffer.from(source) })
    }
  }

  truncate(sizeBytes: number): void {
    this.lastChange = nextChange()
    this.#cached.truncate(sizeBytes)
    if (this.#tracksDurability) this.#journal.push({ kind: 'truncate', sizeBytes })
  }

  /** The journal position that a sync starting now will cover. */
  syncTarget(): number {
    return this.#settled + this.#journal.length
  }

  /** Makes the changes up to `target` durable. */
  sync(target: number): void {
    this.lastChange = nextChange()
    const covered = this.#journal.splice(0, Math.max(0, target - this.#settled))
    this.#settled += covered.length
    for (const step of covered) this.#durable.apply(step)
  }

  /** After a failed sync the pages count as clean, so no later sync writes them. */
  forgetUnsynced(): void {
    this.#settled += this.#journal.length
    this.#journal = []
  }

  /** Overwrites the cached and the durable content without extending the file. */
  corrupt(position: number, bytes: Buffer): void {
    this.lastChange = nextChange()
    for (const content of [this.#cached, this.#durable]) {
      const length = Math.min(bytes.length, content.sizeBytes - position)
      if (length > 0) content.write(bytes.subarray(0, length), position)
    }
  }

  /** Simulates a power failure, which leaves the durable content and the surviving unsynced steps. */
  crash(survival: Survival): void {
    this.lastChange = nextChange()
    const steps = this.#journal
    this.forgetUnsynced()
    if (steps.length > 0) this.#keep(steps, survival)
    this.#cached = this.#durable.copy()
  }

  #keep(steps: readonly ContentStep[], survival: Survival): void {
    const { keptSteps, tornBytes, losesSector } = survival.content(this.id, steps)
    // A sector is written as it was in the cache, including what earlier steps put there.
    const cache = this.#durable.copy()
    for (let index = 0; index < keptSteps; index++) {
      const step = steps[index]
      if (step === undefined) return
      cache.apply(step)
      if (step.kind === 'truncate') this.#durable.truncate(step.sizeBytes)
      else this.#keepSectors(cache, step.position, step.bytes.length, (sector) => losesSector(index, sector))
    }
    const torn = steps[keptSteps]
    if (torn?.kind === 'write' && tornBytes > 0)
      this.#durable.write(torn.bytes.subarray(0, tornBytes), torn.position)
  }

  #keepSectors(
    cache: GrowingBytes,
    position: number,
    length: number,
    loses: (sector: number) => boolean,
  ): void {
    if (this.#durable.sizeBytes < cache.sizeBytes) this.#durable.truncate(cache.sizeBytes)
    for (
      let sector = Math.floor(position / SECTOR_BYTES);
      sector * SECTOR_BYTES < position + length;
      sector++
    ) {
      if (loses(sector)) continue
      const start = sector * SECTOR_BYTES
      const end = Math.min(start + SECTOR_BYTES, cache.sizeBytes)
      this.#durable.write(cache.slice(start, end), start)
    }
  }
}
