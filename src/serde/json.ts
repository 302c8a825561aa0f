/** Reads and writes JSON without rounding numbers, and with a limit on nesting. */
import { parse } from 'lossless-json'
import { SCHEMA_DEPTH_MAX } from './limits.ts'
import { InvalidSchemaError } from './schema.ts'

/** A number as it was written. */
export class JsonNumber {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  get isInteger(): boolean {
    return /^-?\d+$/.test(this.text)
  }
}

export type Json = null | boolean | string | JsonNumber | Json[] | JsonObject
export interface JsonObject {
  [key: string]: Json
}

export function isJsonObject(json: Json | undefined): json is JsonObject {
  return typeof json === 'object' && json !== null && !Array.isArray(json) && !(json instanceof JsonNumber)
}

/** Throws a SyntaxError. Of two equal keys the last wins, as in `JSON.parse`. */
export function parseJson<T = Json>(
  text: string,
  depthMax: number,
  parseNumber: (text: string) => unknown = (number) => new JsonNumber(number),
): T {
  checkDepth(text, depthMax)
  return parse(text, null, { parseNumber, onDuplicateKey: ({ newValue }) => newValue }) as T
}

export function parseSchemaJson(text: string): Json {
  try {
    return parseJson(text, SCHEMA_DEPTH_MAX)
  } catch (error) {
    const reason = (error as Error).message.replace(/at position (\d+)/, (_, position: string) => {
      const lines = text.slice(0, Number(position)).split('\n')
      return `at line ${lines.length}, column ${(lines.at(-1) as string).length + 1}`
    })
    throw new InvalidSchemaError(`The schema is not valid JSON: ${reason.slice(0, 300)}`)
  }
}

/** The parser recurses, so nesting is measured first. */
function checkDepth(text: string, depthMax: number): void {
  let depth = 0
  let inString = false
  for (let index = 0; index < text.length; index++) {
    const character = text[index]
    if (character === '"') inString = !inString
    else if (inString) index += character === '\\' ? 1 : 0
    else if (character === '}' || character === ']') depth--
    else if ((character === '{' || character === '[') && ++depth > depthMax)
      throw new SyntaxError(`it is nested more than ${depthMax} levels deep`)
  }
}

export interface PrintOptions {
  readonly sortKeys?: boolean
  readonly printNumber?: (number: JsonNumber) => string
}

export function printJson(json: Json, options: PrintOptions = {}): string {
  if (json instanceof JsonNumber) return options.printNumber?.(json) ?? json.text
  if (Array.isArray(json)) return `[${json.map((item) => printJson(item, options)).join(',')}]`
  if (!isJsonObject(json)) return JSON.stringify(json)
  const keys = options.sortKeys ? Object.keys(json).sort() : Object.keys(json)
  return `{${keys.map((key) => `${JSON.stringify(key)}:${printJson(json[key] as Json, options)}`).join(',')}}`
}

/** Removes the white space from valid JSON. Parsing and printing would move keys such as "200" to the front. */
export function compactJson(text: string): string {
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\s+/g, (token) =>
    token.startsWith('"') ? JSON.stringify(JSON.parse(token)) : '',
  )
}
