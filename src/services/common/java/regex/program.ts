/** Compiles a parsed pattern to the instructions that `search.ts` runs. */
import type { Boundary, CharacterSet } from './characters.ts'
import { type Node, RegexError, type Repetition } from './parser.ts'

/** Consumes a character of its set. */
export const CHARACTER = 0
/** Goes to `next`, and to `other` if that fails. `slot` is the first of its bits among those of a position. */
export const BRANCH = 1
export const BOUNDARY = 2
/** Stores the position in `slot`, as the start or the end of a group. */
export const SAVE = 3
/** These enclose an iteration that may be empty. As in Java, an empty one ends the repetition, at `other`. */
export const ENTER = 4
export const LEAVE = 5
export const MATCH = 6

/** All have one shape, which keeps the search fast. */
export class Instruction {
  readonly operation: number
  next: Instruction
  other: Instruction = this
  slot = 0
  has: CharacterSet | null = null
  /** Caches `has` for Latin-1: 1 for a member, -1 for another character, and 0 until that is known. */
  known: Int8Array | null = null
  /** Set if `has` accepts only this character. */
  literal: string | undefined = undefined
  holds: Boundary | null = null

  constructor(operation: number, next?: Instruction) {
    this.operation = operation
    this.next = next ?? this
  }
}

/** Of the pattern's parts, once its counted repetitions are written out. */
const SIZE_MAX = 20_000

function mayBeEmpty(node: Node): boolean {
  switch (node.kind) {
    case 'character':
    case 'boundary':
      return node.kind === 'boundary'
    case 'sequence':
      return node.parts.every(mayBeEmpty)
    case 'choice':
      return node.parts.some(mayBeEmpty)
    default:
      return (node.kind === 'repeat' && node.min === 0) || mayBeEmpty(node.body)
  }
}

export class Program {
  readonly start: Instruction
  size = 0
  /** The states of its branches at one position of the text. */
  slotCount = 0
  /** How many ENTER enclose what is being compiled. */
  #depth = 0

  constructor(root: Node) {
    this.start = this.#compile(root, new Instruction(MATCH))
  }

  /** It works from the end, so that each instruction is created with its successor. */
  #compile(node: Node, next: Instruction): Instruction {
    if (++this.size > SIZE_MAX) throw new RegexError('its repetitions make it too large')
    switch (node.kind) {
      case 'character':
        return Object.assign(new Instruction(CHARACTER, next), {
          has: node.has,
          literal: node.literal,
          known: new Int8Array(256),
        })
      case 'boundary':
        return Object.assign(new Instruction(BOUNDARY, next), { holds: node.holds })
      case 'sequence':
        return node.parts.reduceRight((rest, part) => this.#compile(part, rest), next)
      case 'choice':
        return node.parts
          .map((part) => this.#compile(part, next))
          .reduceRight((other, first) => this.#branch(first, other))
      case 'group': {
        const end = Object.assign(new Instruction(SAVE, next), { slot: 2 * node.index + 1 })
        return Object.assign(new Instruction(SAVE, this.#compile(node.body, end)), { slot: 2 * node.index })
      }
      default:
        return this.#repeat(node, next)
    }
  }

  #branch(next: Instruction, other: Instruction): Instruction {
    const slot = this.slotCount
    this.slotCount += this.#depth + 1
    return Object.assign(new Instruction(BRANCH, next), { other, slot })
  }

  #repeat({ body, min, max, isLazy }: Repetition, exit: Instruction): Instruction {
    const optional = (taken: Instruction): Instruction =>
      isLazy ? this.#branch(exit, taken) : this.#branch(taken, exit)
    const checksProgress = mayBeEmpty(body)
    const iteration = (next: Instruction): Instruction => {
      if (!checksProgress) return this.#compile(body, next)
      this.#depth++
      const first = this.#compile(body, Object.assign(new Instruction(LEAVE, next), { other: exit }))
      this.#depth--
      return new Instruction(ENTER, first)
    }

    let rest = exit
    if (max === Number.POSITIVE_INFINITY) {
      rest = optional(exit)
      rest[isLazy ? 'other' : 'next'] = iteration(rest)
    } else for (let count = min; count < max; count++) rest = optional(iteration(rest))

    for (let count = 0; count < min; count++) rest = iteration(rest)
    return rest
  }
}
