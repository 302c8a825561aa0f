/** The compatibility rules for types, enums, bounds, patterns and conditions. */
import { type Json, JsonNumber } from '../json.ts'
import { quote } from '../schema-text.ts'
import { Decimal } from '../values.ts'
import { type Comparison, equivalent, relax } from './comparison.ts'
import { allowsType, typeOfValue } from './conjunction.ts'
import type { JsonType } from './node.ts'

export function compareTypes({ reader, writer, roles, report }: Comparison): void {
  const refused = writer.types.filter((type) => !allowsType(reader, type))
  if (refused.length === 0) return
  const names = refused.filter((type) => type !== 'integer' || !refused.includes('number')).join(', ')
  report(
    refused.length < writer.types.length ? 'TYPE_NARROWED' : 'TYPE_CHANGED',
    'type',
    `Values of type ${names} are valid in ${roles.writer}, but not in ${roles.reader}`,
    'Keep the type, and use a new property for the other type',
  )
}

export function compareEnums(comparison: Comparison): void {
  const { reader, writer, roles, report } = comparison
  if (!reader.values) return
  const written = writer.values?.map(([key]) => key) ?? finiteValues(writer.types)
  const missing = written?.filter((key) => !reader.values?.has(key))
  if (!written || !missing)
    report('ENUM_ADDED', 'enum', `Only ${roles.reader} limits the value to a list`, relax(comparison, 'enum'))
  else if (missing.length > 0)
    report(
      written.length - missing.length === reader.values.size ? 'ENUM_ARRAY_NARROWED' : 'ENUM_ARRAY_CHANGED',
      'enum',
      `The values ${missing.slice(0, 10).join(', ').slice(0, 200)} of ${roles.writer} are missing from ${roles.reader}`,
      roles.readerIsNew
        ? 'Keep the values'
        : 'Do not add values, which consumers with the old schema would refuse',
    )
}

function finiteValues(types: readonly JsonType[]): string[] | undefined {
  if (types.some((type) => type !== 'null' && type !== 'boolean')) return undefined
  return types.flatMap((type) => (type === 'null' ? ['null'] : ['true', 'false']))
}

function valuesOf({ writer }: Comparison, ...types: JsonType[]): Json[] | undefined {
  return writer.values?.map(([, value]) => value).filter((value) => types.includes(typeOfValue(value)))
}

function reportBound(
  comparison: Comparison,
  keyword: string,
  limit: number | string,
  before: number | string | undefined,
): void {
  const { roles, report } = comparison
  const name = keyword.replace(/[A-Z]/g, '_$&').toUpperCase()
  const change = before === undefined ? 'ADDED' : /^min|Min/.test(keyword) ? 'INCREASED' : 'DECREASED'
  report(
    `${name}_${change}`,
    keyword,
    `"${keyword}" is ${limit} in ${roles.reader}, and ${before ?? 'unlimited'} in ${roles.writer}`,
    relax(comparison, keyword),
  )
}

const SIZES = {
  string: { min: 'minLength', max: 'maxLength', of: (value: Json) => [...(value as string)].length },
  array: { min: 'minItems', max: 'maxItems', of: (value: Json) => (value as Json[]).length },
  object: {
    min: 'minProperties',
    max: 'maxProperties',
    of: (value: Json) => Object.keys(value as object).length,
  },
} as const

export function compareSizes(comparison: Comparison, type: keyof typeof SIZES): void {
  const { reader, writer } = comparison
  const { min, max, of } = SIZES[type]
  for (const [keyword, sign] of [
    [min, -1],
    [max, 1],
  ] as const) {
    const limit = reader[keyword]
    if (limit === undefined || (keyword === min && limit === 0)) continue
    const holds = (size: number): boolean => sign * size <= sign * limit
    const limits = writer.nodes.flatMap((node) => node[keyword] ?? [])
    if (!limits.some(holds) && !valuesOf(comparison, type)?.map(of).every(holds))
      reportBound(comparison, keyword, limit, limits[0])
  }
}

export function comparePatterns(comparison: Comparison): void {
  const {
    reader: { pattern },
    writer,
    roles,
    report,
    matches,
  } = comparison
  if (pattern === undefined || writer.nodes.some((node) => node.pattern === pattern)) return
  if (valuesOf(comparison, 'string')?.every((value) => matches(pattern, value as string))) return
  const hadPattern = writer.nodes.some((node) => node.pattern !== undefined)
  report(
    hadPattern ? 'PATTERN_CHANGED' : 'PATTERN_ADDED',
    'pattern',
    `Strings must match ${quote(pattern)} in ${roles.reader}, but not in ${roles.writer}`,
    roles.readerIsNew ? 'Remove the pattern, or keep it unchanged' : 'Keep the pattern unchanged',
  )
}

const NUMBER_BOUNDS = [
  { inclusive: 'minimum', exclusive: 'exclusiveMinimum', sign: -1 },
  { inclusive: 'maximum', exclusive: 'exclusiveMaximum', sign: 1 },
] as const

export function compareNumbers(comparison: Comparison): void {
  const { reader, writer } = comparison
  const values = valuesOf(comparison, 'integer', 'number') as JsonNumber[] | undefined
  for (const { inclusive, exclusive, sign } of NUMBER_BOUNDS) {
    for (const keyword of [inclusive, exclusive]) {
      const limit = reader[keyword]
      if (!limit) continue
      const excess = (number: JsonNumber): number => sign * decimal(number).compare(decimal(limit))
      const admits = (number: JsonNumber): boolean =>
        keyword === inclusive ? excess(number) <= 0 : excess(number) < 0
      const closed = writer.nodes.flatMap((node) => node[inclusive] ?? [])
      const open = writer.nodes.flatMap((node) => node[exclusive] ?? [])
      // Among integers, "below 10" means "at most 9".
      if (!writer.types.includes('number'))
        for (const { text } of open.filter((bound) => bound.isInteger))
          closed.push(new JsonNumber(String(BigInt(text) - BigInt(sign))))
      if (closed.some(admits) || open.some((bound) => excess(bound) <= 0) || values?.every(admits)) continue
      reportBound(comparison, keyword, limit.text, (open[0] ?? closed[0])?.text)
    }
  }
  compareMultiples(comparison, values)
}

function compareMultiples(comparison: Comparison, values: readonly JsonNumber[] | undefined): void {
  const {
    reader: { multipleOf },
    writer,
    roles,
    report,
  } = comparison
  if (!multipleOf) return
  const divides = (number: JsonNumber): boolean => isMultiple(decimal(number), decimal(multipleOf))
  const steps = writer.nodes.flatMap((node) => node.multipleOf ?? [])
  if (steps.some(divides) || values?.every(divides)) return
  if (!writer.types.includes('number') && divides(new JsonNumber('1'))) return
  const [before] = steps
  const change = !before ? 'ADDED' : isMultiple(decimal(multipleOf), decimal(before)) ? 'EXPANDED' : 'CHANGED'
  report(
    `MULTIPLE_OF_${change}`,
    'multipleOf',
    `"multipleOf" is ${multipleOf.text} in ${roles.reader}, and ${before?.text ?? 'absent'} in ${roles.writer}`,
    relax(comparison, 'multipleOf'),
  )
}

function decimal(number: JsonNumber): Decimal {
  return Decimal.from(number.text)
}

export function isMultiple(number: Decimal, step: Decimal): boolean {
  const scale = Math.max(number.scale, step.scale)
  return number.withScale(scale).unscaled % step.withScale(scale).unscaled === 0n
}

export function compareUnresolved(comparison: Comparison): void {
  const { reader, writer, roles, report } = comparison
  const { unresolvedRef } = reader
  if (unresolvedRef === undefined || writer.nodes.some((node) => node.unresolvedRef === unresolvedRef)) return
  report(
    'UNRESOLVED_REFERENCE_CHANGED',
    '$ref',
    `The target of ${quote(unresolvedRef)} in ${roles.reader} is unknown, and ${roles.writer} does not refer to it`,
    'Keep the "$ref", or set the compatibility level of the subject to NONE',
  )
}

export function compareNegations(comparison: Comparison): void {
  const {
    reader: { not },
    writer,
    roles,
    report,
    check,
  } = comparison
  if (!not || writer.nodes.some((node) => node.not && check(node.not, [not]).length === 0)) return
  if (not.types && !writer.types.some((type) => allowsType(not, type))) return
  report(
    'NOT_TYPE_EXTENDED',
    'not',
    `"not" excludes values in ${roles.reader} that are valid in ${roles.writer}`,
    relax(comparison, 'not'),
  )
}

export function compareConditions(comparison: Comparison): void {
  const { reader, writer, roles, report, check, include } = comparison
  if (!reader.if) return
  const same = writer.nodes.filter((node) => node.if && equivalent(comparison, reader.if, node.if))
  const found = (['then', 'else'] as const).flatMap((keyword) => {
    const branches = same.map((node) => node[keyword])
    const alone = check(reader[keyword], branches)
    return alone.length === 0 ? alone : check(reader[keyword], [...branches, ...writer.nodes])
  })
  if (found.length === 0) return
  report(
    same.length > 0 ? 'CONDITION_NARROWED' : 'CONDITION_ADDED',
    'if',
    `"if" imposes constraints in ${roles.reader} that ${roles.writer} does not have`,
    relax(comparison, 'if'),
  )
  include(found)
}

/** What `unevaluatedProperties` and `unevaluatedItems` cover depends on the whole schema, so they must have been there. */
export function compareUnevaluated(
  comparison: Comparison,
  keyword: 'unevaluatedProperties' | 'unevaluatedItems',
): void {
  const { reader, writer, roles, report, check } = comparison
  const additional = keyword === 'unevaluatedProperties' ? 'additionalProperties' : 'items'
  if (
    check(
      reader[keyword],
      writer.nodes.map((node) => node[additional] ?? node[keyword]),
    ).length === 0
  )
    return
  report(
    keyword === 'unevaluatedProperties' ? 'UNEVALUATED_PROPERTIES_NARROWED' : 'UNEVALUATED_ITEMS_NARROWED',
    keyword,
    `"${keyword}" is stricter in ${roles.reader} than in ${roles.writer}`,
    relax(comparison, keyword),
  )
}
