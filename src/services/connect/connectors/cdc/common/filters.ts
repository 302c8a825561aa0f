/** Which tables and columns are captured, which columns form the key, and which are masked. */

import type { ConfigProblems, Properties } from '../../../api/index.ts'
import { compilePattern, patternsProblem } from '../../../config/patterns.ts'

/** `namespace` is PostgreSQL's schema, or MySQL's database. */
export interface TableId {
  readonly namespace: string
  readonly name: string
}

export interface Mask {
  readonly kind: 'mask' | 'truncate'
  readonly length: number
}

type Matcher = (name: string) => boolean

export const MASK_KEY = /^column\.(mask\.with|truncate\.to)\.(\d{1,6})\.chars$/
const LIST_KEY =
  /^(table|column|schema|database|message\.prefix)\.(in|ex)clude\.list$|^snapshot\.include\.collection\.list$/

export const qualifiedName = ({ namespace, name }: TableId): string => `${namespace}.${name}`

/** Debezium 1's name of a list, such as `table.whitelist`. */
function olderNameOf(list: string): string {
  return list.replace('.include.list', '.whitelist').replace('.exclude.list', '.blacklist')
}

export function listOf(properties: Properties, name: string): string {
  return properties[name] ?? properties[olderNameOf(name)] ?? ''
}

/** A comma inside an expression is escaped with a backslash. */
export function splitPatterns(list: string): string[] {
  return list
    .split(/(?<!\\),/)
    .map((pattern) => pattern.trim().replaceAll('\\,', ','))
    .filter((pattern) => pattern !== '')
}

/** As in Debezium, an expression matches the whole name and ignores case. */
export function matcherOf(patterns: readonly string[]): Matcher {
  const compiled = patterns.map((pattern) => compilePattern(`(?i)${pattern}`))
  return (name) => compiled.some((pattern) => pattern.matches(name))
}

export function selectorOf(included = '', excluded = ''): Matcher {
  const isIncluded = included.trim() === '' ? () => true : matcherOf(splitPatterns(included))
  const isExcluded = matcherOf(splitPatterns(excluded))
  return (name) => isIncluded(name) && !isExcluded(name)
}

/** An entry without a wildcard names one table, and is a mistake if that is absent. An expression may be meant for tables to come. */
export function missingTablesProblem(
  properties: Properties,
  selected: readonly TableId[],
  form: string,
): string | undefined {
  const names = selected.map(qualifiedName)
  const missing = splitPatterns(listOf(properties, 'table.include.list')).filter(
    (entry) => !/[*+?|([{]/.test(entry) && !names.includes(entry) && !names.some(matcherOf([entry])),
  )
  if (missing.length === 0) return undefined
  return (
    `There is no table ${missing.join(', ')} that the user can see and the other lists select. Name it as ${form}. ` +
    `To wait for a table that is created later, write (${missing[0]})`
  )
}

function keyRulesOf(properties: Properties): { table: string; columns: string[] }[] {
  const rules = (properties['message.key.columns'] ?? '').split(';').filter((rule) => rule.trim() !== '')
  return rules.map((rule) => {
    const [table = '', columns = ''] = rule.split(':')
    return { table: table.trim(), columns: splitPatterns(columns) }
  })
}

export function filterProblems(properties: Properties): ConfigProblems {
  const problems: Record<string, string | undefined> = {}
  for (const [given, list] of Object.entries(properties)) {
    const name = given.replace(/\.whitelist$/, '.include.list').replace(/\.blacklist$/, '.exclude.list')
    if (!LIST_KEY.test(name) && !MASK_KEY.test(name)) continue
    const include = name.replace('.exclude.', '.include.')
    const hasBoth = include !== name && list.trim() !== '' && listOf(properties, include).trim()
    if (list.trim() !== '' && list !== listOf(properties, name))
      problems[given] = `differs from ${name}, which is its newer name`
    else
      problems[given] = hasBoth ? `cannot be combined with ${include}` : patternsProblem(splitPatterns(list))
  }

  const rules = keyRulesOf(properties)
  problems['message.key.columns'] = rules.some(({ columns }) => columns.length === 0)
    ? 'expected TABLE:COLUMN,COLUMN;TABLE:COLUMN'
    : patternsProblem(rules.flatMap(({ table, columns }) => [table, ...columns]))
  return problems
}

export class Filters {
  readonly #hasNamespace: Matcher
  readonly #hasTable: Matcher
  readonly #included: readonly Matcher[]
  readonly #hasColumn: Matcher
  readonly #isInSnapshot: Matcher
  readonly #keyRules: { readonly isTable: Matcher; readonly columns: Matcher[] }[]
  readonly #masks: (Mask & { readonly matches: Matcher })[] = []

  /** `namespace` is the first word of the configs that select namespaces, as in `schema.include.list`. */
  constructor(properties: Properties, namespace: 'schema' | 'database') {
    const selector = (kind: string): Matcher =>
      selectorOf(listOf(properties, `${kind}.include.list`), listOf(properties, `${kind}.exclude.list`))
    this.#hasNamespace = selector(namespace)
    this.#hasTable = selector('table')
    this.#included = splitPatterns(listOf(properties, 'table.include.list')).map((pattern) =>
      matcherOf([pattern]),
    )
    this.#hasColumn = selector('column')
    this.#isInSnapshot = selectorOf(properties['snapshot.include.collection.list'])
    this.#keyRules = keyRulesOf(properties).map(({ table, columns }) => ({
      isTable: matcherOf([table]),
      columns: columns.map((column) => matcherOf([column])),
    }))

    // A mask sorts before a truncation, and so wins if a column has both.
    for (const name of Object.keys(properties).sort()) {
      const [, verb, length] = MASK_KEY.exec(name) ?? []
      if (verb === undefined) continue
      const matches = matcherOf(splitPatterns(properties[name] ?? ''))
      this.#masks.push({ kind: verb === 'mask.with' ? 'mask' : 'truncate', length: Number(length), matches })
    }
  }

  hasNamespace(namespace: string): boolean {
    return this.#hasNamespace(namespace)
  }

  hasTable(id: TableId): boolean {
    return this.#hasNamespace(id.namespace) && this.#hasTable(qualifiedName(id))
  }

  isInSnapshot(id: TableId): boolean {
    return this.hasTable(id) && this.#isInSnapshot(qualifiedName(id))
  }

  /** Orders qualified names for a snapshot: as `table.include.list` does, and then alphabetically. */
  compareTables(a: string, b: string): number {
    const rankOf = (name: string): number => this.#included.findIndex((matches) => matches(name))
    return rankOf(a) - rankOf(b) || Number(a > b) - Number(a < b)
  }

  hasColumn(id: TableId, column: string): boolean {
    return this.#hasColumn(`${qualifiedName(id)}.${column}`)
  }

  maskOf(id: TableId, column: string): Mask | undefined {
    return this.#masks.find(({ matches }) => matches(`${qualifiedName(id)}.${column}`))
  }

  /** The columns that `message.key.columns` selects, in its order. Empty if the primary key applies. */
  keyColumnsOf(id: TableId, columns: readonly string[]): string[] {
    const rules = this.#keyRules.filter(({ isTable }) => isTable(qualifiedName(id)))
    return [...new Set(rules.flatMap((rule) => rule.columns.flatMap((matches) => columns.filter(matches))))]
  }
}
