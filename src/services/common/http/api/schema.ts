/**
 * Schemas of requests and responses. Each gives a JSON Schema, a type, and a reader. Import the file as `s`.
 *
 * The readers are as lenient as those of the Java services that clients were written for: null counts as absent, numbers and
 * booleans may be strings, choices ignore case, and unknown fields are ignored. JSON Schema validators cannot be configured to
 * do that, and without its validator a schema library would only replace the object literals here.
 */
import { JsonNumber } from '../../../../serde/json-number.ts'

export type JsonSchema = Readonly<Record<string, unknown>>

export interface Schema<Value = unknown> {
  readonly json: JsonSchema
  /** Whether an object may omit it. */
  readonly isOptional?: boolean
  /** Throws `InvalidField`. `path` names the value in that error. */
  read(value: unknown, path: string): Value
}

export type Fields = Readonly<Record<string, Schema>>
export type Infer<Of> = Of extends Schema<infer Value> ? Value : never

type Optional<Value> = Schema<Value | undefined> & { readonly mayBeUndefined: true }
type OptionalKeys<Of> = {
  [Key in keyof Of]: Of[Key] extends { mayBeUndefined: true } ? Key : never
}[keyof Of]
type Flat<Of> = { [Key in keyof Of]: Of[Key] } & {}

export type InferFields<Of> = Flat<
  { readonly [Key in Exclude<keyof Of, OptionalKeys<Of>>]: Infer<Of[Key]> } & {
    readonly [Key in OptionalKeys<Of>]?: Infer<Of[Key]>
  }
>

export class InvalidField extends Error {
  override readonly name = 'InvalidField'
  /** Such as `records[0].partition`. It is empty for the body itself. */
  readonly path: string
  /** Such as `a string`. */
  readonly expected: string
  readonly isMissing: boolean

  constructor(path: string, expected: string, value: unknown) {
    const isMissing = path !== '' && (value ?? '') === ''
    super(isMissing ? `${path} is required.` : `${path || 'The body'} must be ${expected}.`)
    this.path = path
    this.expected = expected
    this.isMissing = isMissing
  }
}

/** `convert` returns undefined for a value that it refuses. */
export function custom<Value>(
  json: JsonSchema,
  expected: string,
  convert: (value: unknown, path: string) => Value | undefined,
): Schema<Value> {
  return {
    json,
    read(value, path) {
      const converted = convert(value, path)
      if (converted === undefined) throw new InvalidField(path, expected, value)
      return converted
    },
  }
}

/** The text of a string, a number or a boolean, and otherwise undefined. */
function scalarText(value: unknown): string | undefined {
  if (value instanceof JsonNumber) return value.text
  return value === undefined || typeof value === 'object' ? undefined : String(value)
}

function isFieldMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return (
    typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof JsonNumber)
  )
}

export const string: Schema<string> = custom({ type: 'string' }, 'a string', (value) =>
  typeof value === 'string' ? value : undefined,
)

export const nonEmpty: Schema<string> = custom({ type: 'string', minLength: 1 }, 'a string', (value) =>
  typeof value === 'string' && value !== '' ? value : undefined,
)

/** The value of a config, which clients also send as a number or a boolean. */
export const scalar: Schema<string> = custom(
  { type: ['string', 'number', 'boolean'] },
  'a string',
  scalarText,
)

export const boolean: Schema<boolean> = custom({ type: 'boolean' }, 'one of true, false', (value) => {
  const text = scalarText(value)?.toLowerCase()
  return text === 'true' || text === 'false' ? text === 'true' : undefined
})

/** Anything but true, and an absent value, is false. */
export const flag: Schema<boolean> = {
  json: { type: 'boolean', default: false },
  isOptional: true,
  read: (value) => scalarText(value)?.toLowerCase() === 'true',
}

export const number: Schema<number> = custom({ type: 'number' }, 'a number', (value) => {
  const parsed = Number(scalarText(value)?.trim() || Number.NaN)
  return Number.isFinite(parsed) ? parsed : undefined
})

export function between(min: number, max = Number.MAX_SAFE_INTEGER): Schema<number> {
  const json = {
    type: 'integer',
    format: min >= -(2 ** 31) && max < 2 ** 31 ? 'int32' : 'int64',
    ...(min > Number.MIN_SAFE_INTEGER && { minimum: min }),
    ...(max < Number.MAX_SAFE_INTEGER && { maximum: max }),
  }
  return custom(json, `an integer from ${min} to ${max}`, (value) => {
    const text = scalarText(value) ?? ''
    return /^-?\d+$/.test(text) && Number(text) >= min && Number(text) <= max ? Number(text) : undefined
  })
}

/** Any integer that a double holds. */
export const integer: Schema<number> = between(Number.MIN_SAFE_INTEGER)
export const natural: Schema<number> = between(0)

/** A bigint where a double would round it. */
export const int64: Schema<number | bigint> = custom(integer.json, 'an integer', (value) => {
  const text = scalarText(value) ?? ''
  if (!/^-?\d{1,19}$/.test(text)) return undefined
  return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text)
})

/** Passes any value on as it is, and null for an absent one. It is for the contents of records. */
export const unknown: Schema<unknown> = { json: {}, isOptional: true, read: (value) => value ?? null }

export function choice<const Choice extends string>(choices: readonly Choice[]): Schema<Choice> {
  return custom({ type: 'string', enum: choices }, `one of ${choices.join(', ')}`, (value) => {
    const text = scalarText(value)?.toLowerCase()
    return choices.find((one) => one.toLowerCase() === text)
  })
}

export function array<Item>(item: Schema<Item>, lengthMax?: number): Schema<readonly Item[]> {
  const json = { type: 'array', items: item.json, maxItems: lengthMax }
  const expected = lengthMax === undefined ? 'a list' : `a list of at most ${lengthMax} items`
  return custom(json, expected, (value, path) =>
    Array.isArray(value) && value.length <= (lengthMax ?? value.length)
      ? value.map((one, index) => item.read(one, `${path}[${index}]`))
      : undefined,
  )
}

const childPath = (path: string, name: string): string => (path === '' ? name : `${path}.${name}`)

/** The reader returns only the declared fields that have a value. */
export function object<Of extends Fields>(fields: Of): Schema<InferFields<Of>> & { readonly fields: Of } {
  const entries = Object.entries(fields)
  const json = {
    type: 'object',
    properties: Object.fromEntries(entries.map(([name, field]) => [name, field.json])),
    required: entries.filter(([, field]) => !field.isOptional).map(([name]) => name),
  }

  const schema = custom(json, 'a JSON object', (value, path) => {
    if (!isFieldMap(value)) return undefined
    const result: Record<string, unknown> = {}
    for (const [name, field] of entries) {
      const read = field.read(Object.hasOwn(value, name) ? value[name] : undefined, childPath(path, name))
      if (read !== undefined) result[name] = read
    }
    return result as InferFields<Of>
  })
  return { ...schema, fields }
}

export function record<Value>(values: Schema<Value>): Schema<Readonly<Record<string, Value>>> {
  return custom({ type: 'object', additionalProperties: values.json }, 'a JSON object', (value, path) =>
    isFieldMap(value)
      ? Object.fromEntries(
          Object.entries(value).map(([name, one]) => [name, values.read(one, childPath(path, name))]),
        )
      : undefined,
  )
}

/** Reads with the first option that accepts the value, and fails as the last one does. */
export function union<const Options extends readonly Schema[]>(
  ...options: Options
): Schema<Infer<Options[number]>> {
  return {
    json: { anyOf: options.map(({ json }) => json) },
    read(value, path) {
      let refusal: unknown
      for (const option of options) {
        try {
          return option.read(value, path) as Infer<Options[number]>
        } catch (error) {
          refusal = error
        }
      }
      throw refusal
    },
  }
}

export function withDefault<Value>(schema: Schema<Value>, preset: NoInfer<Value>): Schema<Value> {
  return {
    json: schema.json,
    isOptional: true,
    read: (value, path) => (value === undefined || value === null ? preset : schema.read(value, path)),
  }
}

export function optional<Value>(schema: Schema<Value>): Optional<Value> {
  return { ...withDefault<Value | undefined>(schema, undefined), mayBeUndefined: true }
}

/** An object that a request may omit, which counts as an empty one. */
export function omissible<Value>(schema: Schema<Value>): Schema<Value> {
  return { ...rewritten((value) => value ?? {}, schema), isOptional: true }
}

/** A response always has the field. A request may omit it. */
export function nullable<Value>(schema: Schema<Value>): Schema<Value | null> {
  return {
    json: { anyOf: [schema.json, { type: 'null' }] },
    read: withDefault<Value | null>(schema, null).read,
  }
}

/** Makes it a component of the OpenAPI document, and so a named type in generated clients. */
export function named<Of extends Schema>(title: string, schema: Of): Of {
  return { ...schema, json: { title, ...schema.json } }
}

export function described<Of extends Schema>(description: string, schema: Of): Of {
  // Beside a component's own keywords, the text would make it a second component of the same name.
  const json = 'title' in schema.json ? { allOf: [schema.json] } : schema.json
  return { ...schema, json: { ...json, description } }
}

/** Reads what `rewrite` makes of the value, for spellings that the document does not advertise. */
export function rewritten<Of extends Schema>(rewrite: (value: unknown) => unknown, schema: Of): Of {
  return { ...schema, read: (value, path) => schema.read(rewrite(value), path) }
}

/** Replaces the service's usual error for an invalid value. */
export function refusedWith<Of extends Schema>(refuse: (problem: InvalidField) => Error, schema: Of): Of {
  return {
    ...schema,
    read(value, path) {
      try {
        return schema.read(value, path)
      } catch (error) {
        throw error instanceof InvalidField ? refuse(error) : error
      }
    },
  }
}

/** For a schema that contains itself. `define` receives a reference to the result. */
export function recursive<Value>(
  title: string,
  define: (self: Schema<Value>) => Schema<Value>,
): Schema<Value> {
  const json = { $ref: `#/components/schemas/${title}` }
  const schema = named(title, define({ json, read: (value, path): Value => schema.read(value, path) }))
  return schema
}
