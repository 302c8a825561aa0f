/** Functions on JSON in strings. */

import { excerpt } from '../../../common/errors.ts'
import { isJsonObject, type Json, JsonNumber, type JsonObject, printJson } from '../../../serde/json.ts'
import { EvaluationError } from '../errors.ts'
import { readJson } from '../types/json-readers.ts'
import { jsonWriter } from '../types/json-writers.ts'
import { NULL, type SqlValue } from '../types/sql-types.ts'
import { type ScalarFunction, scalar, simple, withNulls } from './definition.ts'
import { rememberLast } from './patterns.ts'

/** Strings, brackets, and what is between them. */
const PIECES = /"[^"\\]*(?:\\.[^"\\]*)*"?|[[\]{}]|[^\s"[\]{}]+/gs

function firstValueOf(text: string): string {
  let depth = 0
  for (const { 0: piece, index } of text.matchAll(PIECES)) {
    depth += Number(piece === '[' || piece === '{') - Number(piece === ']' || piece === '}')
    if (depth <= 0) return text.slice(0, index + piece.length)
  }
  return text
}

/** As in ksqlDB, whatever follows the first value is ignored. */
function readFirstValue(text: string): Json {
  try {
    return readJson(text)
  } catch {
    // If that value is invalid, this fails too.
    return readJson(firstValueOf(text))
  }
}

/** Undefined for text that is not JSON. */
function tryJson(text: string | null, read = readFirstValue): Json | undefined {
  try {
    return text === null ? undefined : read(text)
  } catch {
    return undefined
  }
}

/** A path is `$`, followed by `.name`, `[0]`, `["name"]` or `['name']`. */
function parsePath(path: string): string[] {
  const steps = [...path.slice(1).matchAll(/\.([^.[\]]+)|\.?\[(?:(\d+)|"([^"]*)"|'([^']*)')\]/gy)]
  if (`$${steps.map(([step]) => step).join('')}` !== path)
    throw new EvaluationError(`${excerpt(path)} is not a JSON path such as $.items[0].id`)
  return steps.map(([, ...forms]) => forms.find((form) => form !== undefined) as string)
}

function extract(text: string, steps: readonly string[]): string | null {
  let json = readFirstValue(text)
  for (const step of steps) {
    const hasStep =
      (isJsonObject(json) || (Array.isArray(json) && step !== 'length')) && Object.hasOwn(json, step)
    if (!hasStep) return null
    json = (json as JsonObject)[step] as Json
  }
  return json === null || typeof json === 'string' ? json : printJson(json)
}

function concat(...texts: string[]): string {
  const parts = texts.map(readFirstValue)
  return printJson(
    parts.every(isJsonObject) ? Object.fromEntries(parts.flatMap(Object.entries)) : parts.flat(),
  )
}

function contains(text: string | null, sought: SqlValue): boolean {
  const items = tryJson(text)
  const equals = (item: Json): boolean => {
    if (!(item instanceof JsonNumber)) return item === sought
    return typeof sought === 'number'
      ? Number(item.text) === sought
      : typeof sought !== 'string' && item.text === String(sought)
  }
  return Array.isArray(items) && items.some(equals)
}

function ofArray(convert: (items: Json[]) => SqlValue): (text: string) => SqlValue {
  return (text) => {
    const json = text === '' ? null : readFirstValue(text)
    return Array.isArray(json) ? convert(json) : null
  }
}

function ofObject(convert: (entries: [string, Json][]) => SqlValue): (text: string) => SqlValue {
  return (text) => {
    const json = text === '' ? null : readFirstValue(text)
    return isJsonObject(json) ? convert(Object.entries(json)) : null
  }
}

export const JSON_FUNCTIONS: readonly ScalarFunction[] = [
  scalar('EXTRACTJSONFIELD', 'The value at a path such as $.items[0].id.', {
    signature: '(json STRING, path STRING) STRING',
    checkConstants: ({ path = '$' }: { path?: string }) => parsePath(path),
    create() {
      const stepsOf = rememberLast(parsePath)
      return (text: string, path: string) => extract(text, stepsOf(path))
    },
  }),
  scalar(
    'IS_JSON_STRING',
    'Whether the text is JSON.',
    withNulls('(text STRING) BOOLEAN', (text: string | null) => tryJson(text, readJson) !== undefined),
  ),
  scalar(
    'JSON_ARRAY_CONTAINS',
    'Whether a JSON array has the item.',
    withNulls('(json STRING, item C) BOOLEAN', contains),
  ),
  simple(
    'JSON_ARRAY_LENGTH',
    '(json STRING) INT',
    'The length of a JSON array.',
    ofArray((items) => items.length),
  ),
  simple(
    'JSON_CONCAT',
    '(first STRING, others STRING...) STRING',
    'Merges objects. Anything else is concatenated as arrays.',
    concat,
  ),
  simple(
    'JSON_ITEMS',
    '(json STRING) ARRAY<STRING>',
    'The items of a JSON array, each as JSON.',
    ofArray((items) => items.map((item) => printJson(item))),
  ),
  simple(
    'JSON_KEYS',
    '(json STRING) ARRAY<STRING>',
    'The keys of a JSON object.',
    ofObject((entries) => entries.map(([key]) => key)),
  ),
  simple(
    'JSON_RECORDS',
    '(json STRING) MAP<STRING, STRING>',
    'The entries of a JSON object, each value as JSON unless it is a string.',
    ofObject(
      (entries) =>
        new Map(entries.map(([key, value]) => [key, typeof value === 'string' ? value : printJson(value)])),
    ),
  ),
  scalar('TO_JSON_STRING', 'The value as JSON.', {
    signature: '(value T) STRING',
    takesNulls: true,
    create: ({ types: [type = NULL] }) => jsonWriter(type, 'text'),
  }),
]
