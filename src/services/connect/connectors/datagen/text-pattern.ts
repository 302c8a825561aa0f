/** Generates text that matches a regular expression. */

import type { SeededRandom } from '../../../../runtime/seeded-random.ts'
import { type Node, Parser } from '../../../common/java/regex/parser.ts'

/** How many repetitions `*`, `+` and `{n,}` add to their minimum, at most. */
const OPEN_REPETITIONS = 8
const PRINTABLE = Array.from({ length: 95 }, (_, index) => String.fromCharCode(32 + index))

export interface TextPattern {
  /** Bounds both the length of a text and the steps that it takes. */
  readonly size: number
  generate(random: SeededRandom): string
}

function compile(node: Node): TextPattern {
  switch (node.kind) {
    case 'character': {
      const choices = node.literal ? [node.literal] : PRINTABLE.filter((one) => node.has(one.charCodeAt(0)))
      if (choices.length === 0) throw new Error('a character class needs a printable ASCII character')
      return { size: 1, generate: (random) => random.pick(choices) }
    }
    case 'boundary':
      throw new Error('boundaries are not supported, except ^ at the start and $ at the end')
    case 'group':
      return compile(node.body)
    case 'repeat': {
      const body = compile(node.body)
      const max = Number.isFinite(node.max) ? node.max : node.min + OPEN_REPETITIONS
      return {
        size: 1 + Math.max(1, max) * body.size,
        generate(random) {
          const length = node.min + random.below(max - node.min + 1)
          return Array.from({ length }, () => body.generate(random)).join('')
        },
      }
    }
    default: {
      const parts = node.parts.map(compile)
      const size = parts.reduce((sum, part) => sum + part.size, 1)
      return node.kind === 'choice'
        ? { size, generate: (random) => random.pick(parts).generate(random) }
        : { size, generate: (random) => parts.map((part) => part.generate(random)).join('') }
    }
  }
}

export function textPattern(regex: string): TextPattern {
  return compile(new Parser(regex.replace(/^\^|(?<!\\)\$$/g, '')).parse())
}
