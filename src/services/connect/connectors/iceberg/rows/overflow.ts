/** The values that fit no column. They go into one column of JSON text, so that no valid record halts the table. */
import { excerpt } from '../../../../../common/errors.ts'
import { type Data, isStruct } from '../../../api/index.ts'
import { printExactJson } from '../../../converters/exact-json.ts'

export interface Misfit {
  /** From the row down to the value. A number is the index in a list, and a pair the key of a map. */
  readonly path: (string | number | readonly [string])[]
  readonly value: Data
  /** The table has no column of this name. Otherwise the column has another type. */
  readonly lacksColumn: boolean
}

const NAME_LENGTH_MAX = 128
const COUNTED_FIELDS_MAX = 5_000
const NAMED_FIELDS_MAX = 10

/** False for what looks like an id, a date or a text: an object with such keys is a map, whose columns would never end. */
export function mayNameColumn(name: string): boolean {
  return name.length <= NAME_LENGTH_MAX && !/^\d|\d{4}|^[\da-f]{8}-[\da-f]{4}-/i.test(name)
}

/** An object with the JSON pointer (RFC 6901) of each value as its key. */
export function overflowText(misfits: readonly Misfit[]): string {
  const pointerOf = ({ path }: Misfit): string =>
    path.map((step) => `/${String(step).replaceAll('~', '~0').replaceAll('/', '~1')}`).join('')
  return printExactJson(new Map(misfits.map((misfit) => [pointerOf(misfit), misfit.value])))
}

/** Such as `items.element.price`, as in the table's schema. */
export function columnNameOf({ path }: Misfit): string {
  return path
    .map((step) => (typeof step === 'string' ? step : typeof step === 'number' ? 'element' : 'value'))
    .join('.')
}

function* nestedNames(value: Data, path: readonly string[]): Generator<string> {
  if (Array.isArray(value)) for (const item of value) yield* nestedNames(item, path)
  else if (isStruct(value))
    for (const [name, field] of Object.entries(value)) {
      yield [...path, name].join('.')
      yield* nestedNames(field, [...path, name])
    }
}

/** The names of the misfits and of all fields in them, such as `items.price`. Lists add nothing to a name. */
export function* namesIn(misfits: readonly Misfit[]): Generator<string> {
  for (const { path, value } of misfits) {
    const names = path.flatMap((step) =>
      typeof step === 'string' ? step : typeof step === 'number' ? [] : 'value',
    )
    yield names.join('.')
    yield* nestedNames(value, names)
  }
}

/** For people, such as `items.*.price`. */
function fieldNameOf({ path }: Misfit): string {
  return path.map((step) => (typeof step === 'string' && mayNameColumn(step) ? step : '*')).join('.')
}

/** Counts the misfits of a task by field, for its status. */
export class MisfitCounts {
  readonly #counts = new Map<string, number>()
  readonly #limits = new Set<string>()
  #total = 0

  add(misfits: readonly Misfit[]): void {
    this.#total += misfits.length
    for (const misfit of misfits) {
      const name = misfit.path.length === 0 ? 'the whole value' : excerpt(fieldNameOf(misfit))
      if (this.#counts.has(name) || this.#counts.size < COUNTED_FIELDS_MAX)
        this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1)
    }
  }

  onLimit(limit: string): void {
    this.#limits.add(limit)
  }

  /** Names the most frequent fields. Null if there are none. */
  describe(column: string): string | null {
    if (this.#total === 0) return null
    const named = [...this.#counts].sort(([, a], [, b]) => b - a).slice(0, NAMED_FIELDS_MAX)
    const otherCount = named.reduce((rest, [, count]) => rest - count, this.#total)
    if (otherCount > 0) named.push(['others', otherCount])
    const counts = named.map(([name, count]) => `${count} in ${name}`).join(', ')
    const limits =
      this.#limits.size > 0
        ? ` The table has reached its limit of ${[...this.#limits].join(', and of ')}.`
        : ''
    return `Since the task started, these values fit no column, and are in ${column}: ${counts}.${limits} To give a field a column, add one of its name and type to the table, such as a map for keys that vary. If its name is taken, rename the field with the ReplaceField transform`
  }
}
