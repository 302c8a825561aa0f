/** The properties and variables of a sequence of statements. */

import { type ConfigKey, keysOf } from '../../common/config/keys.ts'
import { excerpt } from '../../common/errors.ts'
import type { Catalog } from './catalog/catalog.ts'
import { type Config, propertyOf, SESSION_CONFIG } from './catalog/config.ts'
import { SqlError } from './errors.ts'
import type { Statement, StatementOf } from './syntax/ast.ts'
import { substituteVariables } from './syntax/lexer.ts'
import { parseStatement } from './syntax/statement-parser.ts'

const ENTRIES: ReadonlyMap<string, ConfigKey> = new Map(keysOf(SESSION_CONFIG))

/** Scripts for ksqlDB often set these. They tune what Sluice does differently, and change no result. */
const WITHOUT_EFFECT = [
  'cache.max.bytes.buffering',
  'statestore.cache.max.bytes',
  'num.stream.threads',
  'max.task.idle.ms',
  'topology.optimization',
  'ksql.suppress.enabled',
  'ksql.query.pull.stream.enabled',
  'ksql.query.pull.enable.standby.reads',
  'ksql.query.pull.interpreter.enabled',
]
/** ksqlDB's switches for features that Sluice always has. */
const ALWAYS_ON = [
  'ksql.create.or.replace.enabled',
  'ksql.headers.columns.enabled',
  'ksql.insert.into.values.enabled',
  'ksql.lambdas.enabled',
  'ksql.pull.queries.enable',
  'ksql.rowpartition.rowoffset.enabled',
  'ksql.source.table.materialization.enabled',
]
const PREFIX_WITHOUT_EFFECT = 'ksql.query.push.v2.'

export function propertyName(written: string): string {
  return written
    .trim()
    .replace(/^ksql\.streams\./, '')
    .replace(/^consumer\./, '')
}

export function isSettable(written: string): boolean {
  const name = propertyName(written)
  return ENTRIES.has(name) || ALWAYS_ON.includes(name) || hasNoEffect(name)
}

function hasNoEffect(name: string): boolean {
  return WITHOUT_EFFECT.includes(name) || name.startsWith(PREFIX_WITHOUT_EFFECT)
}

/** Commands store the text of a property, so it must be in the one form that every release reads. */
function isCanonical({ type, parse }: ConfigKey, text: string): boolean {
  if (type === 'LONG') return /^\d{1,15}$/.test(text)
  try {
    return String(parse(text)) === text
  } catch {
    return false
  }
}

/** Returns null for a property that is accepted but has no effect. */
export function checkedProperty(written: string, value: string): [string, string] | null {
  const name = propertyName(written)
  if (hasNoEffect(name)) return null
  if (ALWAYS_ON.includes(name)) {
    if (value.toLowerCase() === 'true') return null
    throw new SqlError(`${name} can only be true`)
  }

  const entry = ENTRIES.get(name)
  if (entry === undefined)
    throw new SqlError(`Unknown property ${excerpt(written)}. SHOW PROPERTIES lists them.`)
  const accepted = [value, value.toLowerCase()].find((text) => isCanonical(entry, text))
  if (accepted === undefined) throw new SqlError(`${excerpt(value)} is not a valid value for ${name}`)
  return [name, accepted]
}

export class Session {
  readonly properties = new Map<string, string>()
  readonly variables = new Map<string, string>()
  readonly #defaults: Config

  constructor(defaults: Config = new Map()) {
    this.#defaults = defaults
  }

  /** Its properties, over the server's. */
  get config(): Config {
    return new Map([...this.#defaults, ...this.properties])
  }

  /** `text` is the statement after its variables have been substituted. */
  parse(written: string, { types }: Pick<Catalog, 'types'>): { statement: Statement; text: string } {
    const text = propertyOf(this.config, 'ksql.variable.substitution.enable')
      ? substituteVariables(written, this.variables)
      : written
    return { statement: parseStatement(text, types), text }
  }

  set({ scope, name, value }: Omit<StatementOf<'set'>, 'kind'>): void {
    if (scope === 'variable') {
      if (value === null) this.variables.delete(name.toUpperCase())
      else this.variables.set(name.toUpperCase(), value)
    } else if (value === null) this.properties.delete(propertyName(name))
    else {
      const entry = checkedProperty(name, value)
      if (entry !== null) this.properties.set(...entry)
    }
  }
}
