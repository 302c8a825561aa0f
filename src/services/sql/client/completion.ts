/** Completes a word of SQL, in the shell and in the console's editor. */
import { RESERVED_WORDS } from '../syntax/reserved-words.ts'

export interface Vocabulary {
  readonly sources: readonly {
    readonly name: string
    readonly columns: readonly { readonly name: string }[]
  }[]
  readonly functions: readonly string[]
  readonly queries: readonly { readonly id: string }[]
}

export const NO_VOCABULARY: Vocabulary = { sources: [], functions: [], queries: [] }

const STATEMENTS = [
  'ALTER',
  'ASSERT',
  'CREATE',
  'DEFINE',
  'DESCRIBE',
  'DROP',
  'EXPLAIN',
  'INSERT',
  'LIST',
  'PAUSE',
  'PRINT',
  'RESUME',
  'RUN',
  'SELECT',
  'SET',
  'SHOW',
  'SPOOL',
  'SKIP',
  'TERMINATE',
  'UNDEFINE',
  'UNSET',
]
const LISTINGS = [
  'ALL',
  'CONNECTORS',
  'FUNCTIONS',
  'PROPERTIES',
  'QUERIES',
  'STREAMS',
  'TABLES',
  'TOPICS',
  'TYPES',
  'VARIABLES',
]

export const KEYWORDS: ReadonlySet<string> = new Set([
  ...RESERVED_WORDS,
  ...STATEMENTS,
  ...LISTINGS,
  ...`ADD ADVANCE ARRAY ASC BEGINNING BIGINT BOOLEAN BYTES CHANGES COLUMN CONNECTOR DATE DAYS DECIMAL DELETE DESC DOUBLE EMIT
    EXTENDED FINAL FORMAT FUNCTION GRACE HEADERS HOPPING HOUR HOURS IF INT INTEGER KAFKA_TOPIC KEY KEY_FORMAT MAP MILLISECONDS
    MINUTE MINUTES ORDER PARTITION PARTITIONS PERIOD PRIMARY REPLACE REPLICAS RETENTION ROWOFFSET ROWPARTITION ROWTIME SCRIPT
    SECONDS SESSION SINK SIZE SOURCE STREAM STRING STRUCT TABLE TIME TIMESTAMP TOPIC TUMBLING TYPE VALUE_FORMAT VARCHAR
    WINDOWEND WINDOWSTART`.split(/\s+/),
])

function quoted(name: string): string {
  return /^[A-Z_][A-Z\d_]*$/.test(name) && !RESERVED_WORDS.has(name)
    ? name
    : `\`${name.replaceAll('`', '``')}\``
}

function candidatesOf(
  before: string,
  statement: string,
  { sources, functions, queries }: Vocabulary,
): string[] {
  const names = (items: readonly { readonly name: string }[]): string[] =>
    items.map(({ name }) => quoted(name))
  const previous = /(\w+)\s+$/.exec(before.slice(-100))?.[1]?.toUpperCase() ?? ''
  if (before.trim() === '') return STATEMENTS
  if (previous === 'SHOW' || previous === 'LIST') return LISTINGS
  if (previous === 'EMIT') return ['CHANGES', 'FINAL']
  if (previous === 'FUNCTION') return [...functions]
  if (/^(FROM|JOIN|INTO|STREAM|TABLE)$/.test(previous) && !/^\s*PRINT/i.test(before)) return names(sources)
  if (previous === 'DESCRIBE') return [...names(sources), 'CONNECTOR', 'FUNCTION', 'STREAMS', 'TABLES']
  if (/^(TERMINATE|PAUSE|RESUME|EXPLAIN)$/.test(previous))
    return [...queries.map(({ id }) => id), ...(previous === 'EXPLAIN' ? ['CREATE', 'SELECT'] : ['ALL'])]
  // Until the statement names a source, the columns of all are offered.
  const words = new Set(statement.toUpperCase().split(/\W+/))
  const named = sources.filter(({ name }) => words.has(name.toUpperCase()))
  const columns = (named.length > 0 ? named : sources).flatMap((source) => names(source.columns))
  return before.endsWith('.') ? columns : [...columns, ...names(sources), ...functions, ...KEYWORDS]
}

/** `word` is the text before the cursor that an option replaces. Strings and comments have no options. */
export function complete(
  sql: string,
  cursor: number,
  vocabulary: Vocabulary,
): { word: string; options: string[] } {
  const code = sql.slice(0, cursor).replace(/'[^']*'|--.*\n|\/\*[\s\S]*?\*\//g, ' ')
  const current = code.slice(code.lastIndexOf(';') + 1)
  if (/'|--|\/\*/.test(current)) return { word: '', options: [] }
  const word = /`?\w*$/.exec(current.slice(-200))?.[0] ?? ''
  const before = current.slice(0, current.length - word.length)
  const prefix = word.replace('`', '').toUpperCase()
  const options = candidatesOf(before, current + sql.slice(cursor).split(';')[0], vocabulary).filter(
    (option) => option.replace('`', '').toUpperCase().startsWith(prefix),
  )
  return { word, options: [...new Set(options)] }
}
