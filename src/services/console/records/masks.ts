/** Hides configured fields of records. Every page, filter and export gets its contents through a mask. */

import { serviceOfTopic } from '../../../admin-tools/service-state.ts'
import { nameMatcher } from '../../../common/config/name-patterns.ts'
import { isFailureHeader } from '../../../common/dead-letter-headers.ts'
import type { ServiceConfig } from '../../common/config.ts'
import type { Payload } from '../api/records.ts'
import { MASK_CONFIG } from '../config.ts'
import { replaceValues } from './json-text.ts'

const MASKED = '[masked]'
const HIDDEN: Payload = { format: 'text', text: MASKED }
const STARTS_LIKE_JSON = /^\s*[[{]/
const TOPIC_PATTERN = /^[\w.*?-]+$/
const FIELD_NAME = /^[\p{L}\p{N}_$@-]+(\.[\p{L}\p{N}_$@-]+)*$/u
/** A name before its value, in escaped JSON, in `Struct{email=…}` or in a query string. */
const NAME_IN_TEXT = /(?<![\p{L}\p{N}_$@-])[\p{L}\p{N}_$@-]+(?=[\\"']{0,16} ?[:=])/gu

export interface MaskRule {
  readonly covers: (topic: string) => boolean
  readonly fields: readonly string[]
  readonly hides: 'fields' | 'key' | 'everything'
}

/** They hold traces, offsets and the state of queries, which quote records under other names. */
const SERVICES_RULE: MaskRule = {
  covers: (topic) => serviceOfTopic(topic) !== null,
  fields: [],
  hides: 'everything',
}

function readRule(config: ServiceConfig, rule: string): MaskRule {
  const { topics, fields, key: hidesKey } = config.getAll(MASK_CONFIG, `${rule}.`)
  if (topics.length === 0 || !topics.every((pattern) => TOPIC_PATTERN.test(pattern)))
    throw new Error(`${rule}.topics: expected names or patterns such as orders-*, separated by commas`)
  if ((fields.length === 0 && !hidesKey) || !fields.every((name) => FIELD_NAME.test(name)))
    throw new Error(`${rule}.fields: expected names without wildcards or spaces, separated by commas`)

  // Whether `pay.*` was meant as a regular expression or not, `pay*` covers it.
  const covers = nameMatcher(topics.map((pattern) => pattern.replaceAll('.*', '*')))
  return { covers, fields, hides: hidesKey ? 'key' : 'fields' }
}

/** A rule that is incomplete or misspelt refuses the start, because it would mask nothing. */
export function readMaskRules(config: ServiceConfig): MaskRule[] {
  const keys = [...config.section('mask.', /^[^.]+\.(topics|fields|key)$/).keys()]
  const rules = [...new Set(keys.map((key) => `mask.${key.split('.')[0]}`))].map((rule) =>
    readRule(config, rule),
  )
  return rules.length === 0 ? [] : [...rules, SERVICES_RULE]
}

/** Such a header has an error's message or trace, which can quote the record. */
function quotesFailure(header: string): boolean {
  return isFailureHeader(header) && /message|stack/.test(header)
}

/** `cardNumber`, `Card-Number` and `customer.card_number` are one name. A whole path would miss the field elsewhere. */
function plainName(path: string): string {
  return path
    .slice(path.lastIndexOf('.') + 1)
    .toLowerCase()
    .replace(/[\s_-]/g, '')
}

export class Mask {
  readonly #names: ReadonlySet<string>
  readonly #hides: ReadonlySet<MaskRule['hides']>

  private constructor(rules: readonly MaskRule[]) {
    this.#names = new Set(rules.flatMap(({ fields }) => fields).map(plainName))
    this.#hides = new Set(rules.map(({ hides }) => hides))
  }

  /** Null if no rule covers one of the topics. */
  static of(rules: readonly MaskRule[], ...topics: readonly string[]): Mask | null {
    const covering = rules.filter(({ covers }) => topics.some(covers))
    return covering.length === 0 ? null : new Mask(covering)
  }

  key(payload: Payload): Payload {
    return this.#hides.has('key') ? HIDDEN : this.#apply(payload, true)
  }

  value(payload: Payload): Payload {
    return this.#apply(payload, false)
  }

  header(name: string, payload: Payload): Payload {
    return this.#isMasked(name) || quotesFailure(name) ? HIDDEN : this.#apply(payload, true)
  }

  #isMasked(name: string): boolean {
    return this.#names.has(plainName(name))
  }

  #mentionsField(text: string): boolean {
    for (const [name] of text.matchAll(NAME_IN_TEXT)) if (this.#isMasked(name)) return true
    return false
  }

  /** What may hold a field but cannot be searched for it is hidden whole. So is its problem, which can quote it. */
  #apply(payload: Payload, showsPlain: boolean): Payload {
    const { format, text } = payload
    if (this.#hides.has('everything')) return HIDDEN
    if (this.#names.size === 0) return payload
    if (format === 'binary') return HIDDEN
    if (!STARTS_LIKE_JSON.test(text)) return showsPlain && !this.#mentionsField(text) ? payload : HIDDEN
    if (format === 'text') return HIDDEN

    const selectors = {
      name: (name: string) => this.#isMasked(name),
      string: (string: string) => this.#mentionsField(string),
    }
    return { ...payload, text: replaceValues(text, selectors, `"${MASKED}"`) }
  }
}
