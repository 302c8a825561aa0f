/**
 * Matches a client's regular expression against whole strings, in time linear in their length.
 *
 * Kafka uses RE2 for this. JavaScript's engine backtracks, so one pattern could block the broker for hours. This module
 * simulates a Thompson NFA instead, and uses `RegExp` only to test single characters. It accepts RE2's syntax except
 * inline flags, word boundaries, POSIX classes and `\Q…\E`.
 */

/** Bounds the work per input character, and the nesting depth. */
const STATES_MAX = 1_000

interface State {
  /** A `split` continues at all of `next` without consuming a character. */
  readonly test: RegExp | 'split' | 'start' | 'end'
  readonly next: State[]
}

/** Builds the states of a subexpression that continue at `next`, and returns the first. */
type Fragment = (next: State) => State

const ATOM =
  /\[\^?\]?(?:\\.|[^\\\]])*\]|\\[pP]\{\w+\}|\\x[\da-fA-F]{2}|\\[dDsSwWfnrtv]|\\[^\da-zA-Z]|[^\\[*+?]/suy
const GROUP_START = /\((?:\?:|\?P?<\w+>)?/y
const QUANTIFIER = /(?:([*+?])|\{(\d+)(,(\d*))?\})\??/y

class Parser {
  readonly #source: string
  #position = 0
  #cost = 0

  constructor(source: string) {
    this.#source = source
  }

  /** Throws `SyntaxError`. */
  compile(accept: State): State {
    const fragment = this.#alternatives()
    if (this.#position < this.#source.length) throw new SyntaxError('unbalanced parenthesis')
    return fragment(accept)
  }

  #state(test: State['test'], ...next: State[]): State {
    this.#charge()
    return { test, next }
  }

  #charge(): void {
    if (++this.#cost > STATES_MAX) throw new SyntaxError('the pattern is too large')
  }

  #take(token: RegExp): RegExpExecArray | null {
    token.lastIndex = this.#position
    const match = token.exec(this.#source)
    if (match !== null) this.#position = token.lastIndex
    return match
  }

  #alternatives(): Fragment {
    const sequences: Fragment[][] = []
    do {
      const sequence: Fragment[] = []
      while (!'|)'.includes(this.#source[this.#position] ?? ')'))
        sequence.push(this.#repetition(this.#atom()))
      sequences.push(sequence)
    } while (this.#take(/\|/y) !== null)
    return (next) =>
      this.#state('split', ...sequences.map((parts) => parts.reduceRight((rest, part) => part(rest), next)))
  }

  #atom(): Fragment {
    if (this.#take(GROUP_START) !== null) {
      this.#charge()
      const group = this.#alternatives()
      if (this.#take(/\)/y) === null) throw new SyntaxError('unbalanced parenthesis')
      return group
    }
    const text = this.#take(ATOM)?.[0]
    if (text === undefined || text.includes('[:')) throw new SyntaxError('unsupported syntax')
    if (text === '^' || text === '$') return (next) => this.#state(text === '^' ? 'start' : 'end', next)
    // The `u` flag rejects escaped punctuation and lone brackets, which RE2 allows.
    const portable = text.replace(
      /\\([^\da-zA-Z])|^([\]{}])$|(?<=^\[\^?)(\])/gsu,
      (_, ...groups: string[]) => {
        const character = groups[0] ?? groups[1] ?? groups[2] ?? ''
        return `\\u{${character.codePointAt(0)?.toString(16)}}`
      },
    )
    const test = new RegExp(portable, 'u')
    return (next) => this.#state(test, next)
  }

  #repetition(atom: Fragment): Fragment {
    const quantifier = this.#take(QUANTIFIER)
    if (quantifier === null) return atom
    const [, symbol, from, comma, to] = quantifier
    const min = Number(from ?? (symbol === '+' ? 1 : 0))
    const isUnbounded = symbol === '*' || symbol === '+' || to === ''
    const max = symbol === '?' ? 1 : Number(comma === undefined ? from : to)
    if (!isUnbounded && max < min) throw new SyntaxError('invalid repeat count')
    return (next) => {
      let first = isUnbounded ? this.#state('split', next) : next
      if (isUnbounded) first.next.push(atom(first))
      else for (let count = min; count < max; count++) first = this.#state('split', atom(first), next)
      for (let count = 0; count < min; count++) first = atom(first)
      return first
    }
  }
}

/** Adds to `states` everything that they reach without consuming a character. */
function addReachable(states: Set<State>, isStart: boolean, isEnd: boolean): void {
  for (const { test, next } of states) {
    if (test === 'split' || (test === 'start' && isStart) || (test === 'end' && isEnd))
      for (const state of next) states.add(state)
  }
}

/** Returns null if the pattern is invalid, unsupported or too large. */
export function compilePattern(source: string): ((text: string) => boolean) | null {
  if (source.length > 10 * STATES_MAX) return null
  const accept: State = { test: 'split', next: [] }
  let start: State
  try {
    start = new Parser(source).compile(accept)
  } catch (error) {
    if (error instanceof SyntaxError) return null
    throw error
  }
  return (text) => {
    let states = new Set([start])
    let isStart = true
    for (const character of text) {
      addReachable(states, isStart, false)
      isStart = false
      const following = new Set<State>()
      for (const { test, next } of states)
        if (typeof test !== 'string' && test.test(character)) for (const state of next) following.add(state)
      if (following.size === 0) return false
      states = following
    }
    addReachable(states, isStart, true)
    return states.has(accept)
  }
}
