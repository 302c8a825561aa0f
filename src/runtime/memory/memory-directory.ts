/**
 * A directory of the memory disk: its current entries, its durable entries and the journal of changes between
 * them.
 *
 * A `Survival` decides which unsynced changes a crash keeps. A change that shares a name with a lost one is
 * lost too.
 */
import type { Survival } from './crash-survival.ts'
import { MemoryFile, nextChange } from './memory-file.ts'

export type MemoryNode = MemoryFile | MemoryDirectory

/** One atomic change. A rename within a directory is a single step. */
export type NameStep = ReadonlyArray<readonly [name: string, node: MemoryNode | null]>

export class MemoryDirectory {
  /** Identifies the directory to a `Survival`, also in copies of the disk. */
  readonly id: number
  readonly names = new Map<string, MemoryNode>()
  readonly #durable = new Map<string, MemoryNode>()
  #journal: NameStep[] = []
  #settled = 0
  #lastChange = nextChange()

  constructor(id: number) {
    this.id = id
  }

  /** `copied` maps the nodes that have already been copied to their copies. */
  copy(copied: Map<MemoryNode, MemoryNode>): MemoryDirectory {
    const other = new MemoryDirectory(this.id)
    copied.set(this, other)
    const copyOf = (node: MemoryNode): MemoryNode => {
      const known = copied.get(node)
      if (known !== undefined) return known
      const fresh = node instanceof MemoryDirectory ? node.copy(copied) : node.copy()
      copied.set(node, fresh)
      return fresh
    }
    for (const [name, node] of this.names) other.names.set(name, copyOf(node))
    for (const [name, node] of this.#durable) other.#durable.set(name, copyOf(node))
    other.#journal = this.#journal.map((step) =>
      step.map(([name, node]) => [name, node === null ? null : copyOf(node)] as const),
    )
    other.#settled = this.#settled
    return other
  }

  /** Oldest first. */
  get unsynced(): readonly NameStep[] {
    return this.#journal
  }

  /** Every node that has an entry here, or may have one after a crash. */
  nodes(): Set<MemoryNode> {
    const all = new Set([...this.#durable.values(), ...this.names.values()])
    for (const step of this.#journal) for (const [, node] of step) if (node !== null) all.add(node)
    return all
  }

  /** A counter that changes whenever an entry or one of the files changes. */
  get lastChange(): number {
    let last = this.#lastChange
    for (const node of this.names.values())
      if (node instanceof MemoryFile) last = Math.max(last, node.lastChange)
    return last
  }

  change(step: NameStep): void {
    this.#lastChange = nextChange()
    apply(this.names, step)
    this.#journal.push(step)
  }

  /** The journal position that a sync starting now will cover. */
  syncTarget(): number {
    return this.#settled + this.#journal.length
  }

  /** Makes the changes up to `target` durable. */
  sync(target: number): void {
    const covered = this.#journal.splice(0, Math.max(0, target - this.#settled))
    if (covered.length > 0) this.#lastChange = nextChange()
    this.#settled += covered.length
    for (const step of covered) apply(this.#durable, step)
  }

  isSynced(name: string): boolean {
    return this.#durable.has(name)
  }

  crash(survival: Survival): void {
    this.#lastChange = nextChange()
    const steps = this.#journal
    this.#settled += steps.length
    this.#journal = []
    const lost = new Set<string>()
    for (const [index, step] of steps.entries()) {
      const buildsOnLost = step.some(([name]) => lost.has(name))
      if (!buildsOnLost && survival.keepsNames(this.id, index, steps.length)) apply(this.#durable, step)
      else for (const [name] of step) lost.add(name)
    }
    this.names.clear()
    for (const [name, node] of this.#durable) {
      node.crash(survival)
      this.names.set(name, node)
    }
  }
}

function apply(names: Map<string, MemoryNode>, step: NameStep): void {
  for (const [name, node] of step) {
    if (node === null) names.delete(name)
    else names.set(name, node)
  }
}
