/**
 * Finds the matches of a program in one text. It backtracks in Java's order, and so finds Java's groups. Unlike Java, it remembers
 * the branches that it has tried at each position, and tries none twice. So all matches together take time linear in the text.
 */
import { BOUNDARY, BRANCH, CHARACTER, ENTER, type Instruction, LEAVE, type Program, SAVE } from './program.ts'

/** The start and the end of each group, or -1. Group 0 is the whole match. */
export type Bounds = readonly number[]

/** Receives the steps taken since its last call. It may throw, to end the search. */
export type Meter = (steps: number) => void

const STEPS_PER_REPORT = 4_096

function accepts({ known, has }: Instruction, codePoint: number): boolean {
  if (known === null || has === null) return true
  if (codePoint > 0xff) return has(codePoint)
  if (known[codePoint] === 0) known[codePoint] = has(codePoint) ? 1 : -1
  return known[codePoint] === 1
}

/** The instruction that each match passes first, apart from the starts of groups. */
function firstTest({ start }: Program): Instruction {
  let first = start
  while (first.operation === SAVE) first = first.next
  return first
}

export class Search {
  readonly #program: Program
  readonly #text: string
  readonly #meter: Meter | undefined
  readonly #bounds: number[]
  /** One bit for each slot at each position. */
  readonly #tried: number[] | Int32Array
  /** What to do after a failure: continue at the other side of a BRANCH, or revert a SAVE. Each has two numbers. */
  readonly #pending: Instruction[] = []
  readonly #pendingNumbers: number[] = []
  #steps = 0
  #from = 0

  constructor(program: Program, groupCount: number, text: string, meter?: Meter) {
    const words = Math.ceil((program.slotCount * (text.length + 1)) / 32)
    meter?.(words + groupCount)
    this.#program = program
    this.#text = text
    this.#meter = meter
    this.#bounds = new Array<number>(2 * groupCount + 2).fill(-1)
    // A typed array takes long to allocate.
    this.#tried = words < 256 ? new Array<number>(words).fill(0) : new Int32Array(words)
  }

  /** Whether the whole text matches. */
  matchesAll(): boolean {
    return this.#run(0, true) >= 0
  }

  /** No match starts inside a surrogate pair, although an empty one may in Java. */
  next(): Bounds | null {
    const text = this.#text
    const first = firstTest(this.#program)
    let match: Bounds | null = null
    let start = this.#from
    while (match === null && start <= text.length) {
      const candidate = first.literal === undefined ? start : text.indexOf(first.literal, start)
      start = candidate < 0 ? text.length : candidate
      const codePoint = start < text.length ? (text.codePointAt(start) as number) : 0
      const end = accepts(first, codePoint) ? this.#run(start, false) : -1
      if (end >= 0) match = this.#takeMatch(start, end)
      start = end > start ? end : start + (codePoint > 0xffff ? 2 : 1)
    }

    this.#meter?.(this.#steps + start - this.#from + this.#bounds.length)
    this.#steps = 0
    this.#from = start
    return match
  }

  #takeMatch(start: number, end: number): Bounds {
    const match = this.#bounds.slice()
    match[0] = start
    match[1] = end
    this.#bounds.fill(-1)
    this.#pending.length = 0
    this.#pendingNumbers.length = 0

    // The branches at the end of the match have not failed, and the next match may start there.
    const { slotCount } = this.#program
    for (let bit = end * slotCount; bit < (end + 1) * slotCount; bit++)
      (this.#tried[Math.floor(bit / 32)] as number) &= ~(1 << bit)
    this.#steps += slotCount
    return match
  }

  #tryOnce(slot: number, at: number): boolean {
    const bit = at * this.#program.slotCount + slot
    const index = Math.floor(bit / 32)
    const word = this.#tried[index] as number
    this.#tried[index] = word | (1 << bit)
    return (word & (1 << bit)) === 0
  }

  /** Returns the end of the match that starts at `start`, or -1. */
  #run(start: number, mustReachEnd: boolean): number {
    const text = this.#text
    const bounds = this.#bounds
    const pending = this.#pending
    const numbers = this.#pendingNumbers
    let instruction = this.#program.start
    let at = start
    // How many of the enclosing iterations have consumed nothing yet. It is part of a branch's state.
    let emptyCount = 0

    for (;;) {
      if (++this.#steps >= STEPS_PER_REPORT) {
        this.#meter?.(this.#steps)
        this.#steps = 0
      }

      const { operation, slot } = instruction
      let succeeds = true
      let { next } = instruction
      if (operation === CHARACTER) {
        const codePoint = at < text.length ? (text.codePointAt(at) as number) : -1
        succeeds = codePoint >= 0 && accepts(instruction, codePoint)
        at += codePoint > 0xffff ? 2 : 1
        emptyCount = 0
      } else if (operation === BRANCH) {
        succeeds = this.#tryOnce(slot + emptyCount, at)
        if (succeeds) {
          pending.push(instruction)
          numbers.push(at, emptyCount)
        }
      } else if (operation === SAVE) {
        pending.push(instruction)
        numbers.push(bounds[slot] as number, 0)
        bounds[slot] = at
      } else if (operation === BOUNDARY) succeeds = instruction.holds?.(text, at) === true
      else if (operation === ENTER) emptyCount++
      else if (operation === LEAVE) {
        if (emptyCount > 0) next = instruction.other
        emptyCount = Math.max(0, emptyCount - 1)
      } else if (!mustReachEnd || at === text.length) return at
      else succeeds = false

      while (!succeeds) {
        const last = pending.pop()
        if (last === undefined) return -1
        emptyCount = numbers.pop() as number
        at = numbers.pop() as number
        if (last.operation === SAVE) bounds[last.slot] = at
        succeeds = last.operation === BRANCH
        next = last.other
      }
      instruction = next
    }
  }
}
