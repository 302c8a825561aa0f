/** The properties and variables of a sequence of statements. */

import { excerpt } from '../../common/errors.ts'
import type { Catalog } from './catalog/catalog.ts'
import type { Config } from './catalog/config.ts'
import { SqlError } from './errors.ts'
import { FORMAT_NAMES } from './formats/format.ts'
import type { Statement, StatementOf } from './syntax/ast.ts'
import { substituteVariables } from './syntax/lexer.ts'
import { parseStatement } from './syntax/statement-parser.ts'

const FLAG = /^(true|false)$/
const COUNT = /^\d{1,15}$/
const FORMAT = new RegExp(`^(${FORMAT_NAMES.join('|')})$`, 'i')

/** What a session may set, and the values that each takes. The server's configs are their defaults. */
export const PROPERTIES: ReadonlyMap<string, RegExp> = new Map([
  ['auto.offset.reset', /^(earliest|latest)$/],
  ['processing.guarantee', /^(at_least_once|exactly_once(_v2)?)$/],
  ['commit.interval.ms', COUNT],
  ['num.standby.replicas', COUNT],
  ['ksql.idle.timeout.ms', COUNT],
  ['ksql.fail.on.error', FLAG],
  ['ksql.fail.on.deserialization.error', FLAG],
  ['ksql.fail.on.production.error', FLAG],
  ['ksql.timestamp.throw.on.invalid', FLAG],
  ['ksql.timestamp.max.future.ms', COUNT],
  ['ksql.query.row.budget', COUNT],
  ['ksql.functions.max.items', COUNT],
  ['ksql.functions.collect_list.limit', COUNT],
  ['ksql.functions.collect_set.limit', COUNT],
  ['ksql.output.topic.name.prefix', /^[\w.-]*$/],
  ['ksql.persistence.default.format.key', FORMAT],
  ['ksql.persistence.default.format.value', FORMAT],
  ['ksql.persistence.wrap.single.values', FLAG],
  ['ksql.query.pull.limit.clause.enabled', FLAG],
  ['ksql.query.pull.range.scan.enabled', FLAG],
  ['ksql.query.pull.table.scan.enabled', FLAG],
  ['ksql.variable.substitution.enable', FLAG],
])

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
  return PROPERTIES.has(name) || ALWAYS_ON.includes(name) || hasNoEffect(name)
}

function hasNoEffect(name: string): boolean {
  return WITHOUT_EFFECT.includes(name) || name.startsWith(PREFIX_WITHOUT_EFFECT)
}

/** Returns null for a property that is accepted but has no effect. */
export function checkedProperty(written: string, value: string): [string, string] | null {
  const name = propertyName(written)
  if (hasNoEffect(name)) return null
  if (ALWAYS_ON.includes(name)) {
    if (value.toLowerCase() === 'true') return null
    throw new SqlError(`${name} can only be true`)
  }

  const pattern = PROPERTIES.get(name)
  if (pattern === undefined)
    throw new SqlError(`Unknown property ${excerpt(written)}. SHOW PROPERTIES lists them.`)
  const accepted = [value, value.toLowerCase()].find((text) => pattern.test(text))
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
    const text =
      this.config.get('ksql.variable.substitution.enable') === 'false'
        ? written
        : substituteVariables(written, this.variables)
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
