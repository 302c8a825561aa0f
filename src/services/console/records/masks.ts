/** Hides configured fields of records. Every page, filter and export gets its contents through a mask. */
import { nameMatcher } from '../../../formats/name-patterns.ts'
import type { ServiceConfig } from '../../common/config.ts'
import type { Payload } from '../api/records.ts'
import { replaceMembers } from './json-text.ts'

const MASKED = '[masked]'
const HIDDEN: Payload = { format: 'text', text: MASKED }
const STARTS_LIKE_JSON = /^\s*[[{]/

export interface MaskRule {
  readonly covers: (topic: string) => boolean
  readonly fields: readonly string[]
  readonly hidesKey: boolean
}

/** A rule that is incomplete or misspelt refuses the start, because it would mask nothing. */
export function readMaskRules(config: ServiceConfig): MaskRule[] {
  const keys = [...config.section('mask.', /^[^.]+\.(topics|fields|key)$/).keys()]
  return [...new Set(keys.map((key) => `mask.${key.split('.')[0]}`))].map((rule) => {
    const topics = config.list(`${rule}.topics`)
    const fields = config.list(`${rule}.fields`)
    const hidesKey = config.boolean(`${rule}.key`, false)
    if (topics.length === 0 || topics.some((pattern) => !/^(?!\.\*)[\w.*?-]+$/.test(pattern)))
      throw new Error(`${rule}.topics: expected names or patterns such as orders-*, separated by commas`)
    if (fields.length === 0 && !hidesKey) throw new Error(`${rule}.fields: expected the names of fields`)
    return { covers: nameMatcher(topics), fields, hidesKey }
  })
}

/** `cardNumber`, `card_number` and `Card-Number` are one name. */
const plainName = (name: string): string => name.toLowerCase().replace(/[\s_-]/g, '')

export class Mask {
  readonly #names: ReadonlySet<string>
  readonly #hidesKey: boolean

  private constructor(rules: readonly MaskRule[]) {
    // A path would miss the same field elsewhere, so only its last name counts. Headers have dots in their names.
    const names = rules
      .flatMap(({ fields }) => fields)
      .flatMap((path) => [path, path.split('.').at(-1) ?? ''])
    this.#names = new Set(names.map(plainName))
    this.#hidesKey = rules.some(({ hidesKey }) => hidesKey)
  }

  /** Null if no rule covers the topic. */
  static of(rules: readonly MaskRule[], topic: string): Mask | null {
    const covering = rules.filter(({ covers }) => covers(topic))
    return covering.length === 0 ? null : new Mask(covering)
  }

  key(payload: Payload): Payload {
    return this.#hidesKey ? HIDDEN : this.#apply(payload, true)
  }

  value(payload: Payload): Payload {
    return this.#apply(payload, false)
  }

  header(name: string, payload: Payload): Payload {
    return this.#isMasked(name) ? HIDDEN : this.#apply(payload, true)
  }

  #isMasked(name: string): boolean {
    return this.#names.has(plainName(name))
  }

  /** What may hold a field but cannot be searched for it is hidden whole. So is its problem, which can quote it. */
  #apply(payload: Payload, showsPlain: boolean): Payload {
    const { format, text } = payload
    if (this.#names.size === 0) return payload
    if (format === 'binary') return HIDDEN
    if (!STARTS_LIKE_JSON.test(text)) return showsPlain ? payload : HIDDEN
    if (format === 'text') return HIDDEN
    return { ...payload, text: replaceMembers(text, (name) => this.#isMasked(name), `"${MASKED}"`) }
  }
}
