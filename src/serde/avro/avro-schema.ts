/** `ParsedSchema` for Avro. */

import { messageOf } from '../../common/errors.ts'
import { rolesOf, schemaTypeChanged, withinBudget } from '../compatibility.ts'
import type { Declarations } from '../declarations.ts'
import { type Json, parseJson, parseSchemaJson } from '../json.ts'
import { VALUE_DEPTH_MAX, WORK_STEPS_MAX } from '../limits.ts'
import { parseReadable } from '../readable/scalars.ts'
import {
  type Codec,
  type CompatibilityOptions,
  type Incompatibility,
  InvalidSchemaError,
  type ParsedSchema,
  type SchemaParser,
  SerdeError,
} from '../schema.ts'
import { blankComments, cleanText, forEachDependency } from '../schema-text.ts'
import { attempt } from '../value-checks.ts'
import { WorkBudget, WorkLimitError } from '../work-budget.ts'
import { type BinaryEncoding, binaryEncoding } from './binary.ts'
import { AvroChecker } from './compatibility.ts'
import { datumToJson, JsonReader } from './datum.ts'
import { fromDatum } from './from-datum.ts'
import { ignoredDecimals } from './logical-types.ts'
import { AvroParser } from './parser.ts'
import { type AvroPrintOptions, printAvro } from './printer.ts'
import { avroRowType, printReadable, readReadable } from './readable.ts'
import { avroSample } from './sample.ts'
import { toDatum } from './to-datum.ts'
import { type AvroType, isNamed, type NamedType, nameOf } from './types.ts'
import { declareAvro } from './typescript.ts'

export const parseAvroSchema: SchemaParser = (text, dependencies, { registered = false } = {}) => {
  const parser = new AvroParser()
  forEachDependency(dependencies, (dependency) => parser.parse(parseDocument(dependency), false))
  const referenced = new Set(parser.names.values())
  const root = parser.parse(parseDocument(cleanText(text)), !registered)
  const all = [...parser.names.values()]
  if (!registered) checkDefaults(all.filter((type) => !referenced.has(type)))
  return new AvroSchema(
    root,
    all.filter((type) => referenced.has(type)),
  )
}

/** Java's parser skips comments, although JSON has none. */
function parseDocument(text: string): Json {
  return parseSchemaJson(blankComments(text))
}

function checkDefaults(types: readonly NamedType[]): void {
  const reader = new JsonReader(new WorkBudget(), 'registration')
  for (const type of types) {
    for (const field of type.kind === 'record' ? type.fields.values() : []) {
      try {
        if (field.default !== undefined)
          attempt('use the default', () => reader.read(field.type, field.default as Json))
      } catch (error) {
        throw new InvalidSchemaError(
          `Invalid Avro schema at ${type.fullName}.${field.name}: ${messageOf(error)}`,
        )
      }
    }
  }
}

class AvroSchema implements ParsedSchema {
  readonly schemaType = 'AVRO'
  readonly canonical: string
  readonly recordName: string | undefined
  readonly #root: AvroType
  readonly #referenced: readonly NamedType[]
  #binary: BinaryEncoding | undefined

  constructor(root: AvroType, referenced: readonly NamedType[]) {
    this.#root = root
    this.#referenced = referenced
    this.canonical = this.#print({ referenced })
    this.recordName = isNamed(root) ? root.fullName : undefined
  }

  get root(): AvroType {
    return this.#root
  }

  normalized(): string {
    return this.#print({ referenced: this.#referenced, normalize: true })
  }

  formatted(format: string): string {
    return format.toLowerCase() === 'resolved' ? this.#print({}) : this.canonical
  }

  incompatibilities(writer: ParsedSchema, options: CompatibilityOptions): Incompatibility[] {
    if (!(writer instanceof AvroSchema)) return schemaTypeChanged(this, writer)
    return withinBudget((budget) =>
      new AvroChecker(rolesOf(options), budget).check(this.#root, writer.#root, nameOf(this.#root)),
    )
  }

  warnings(writer: ParsedSchema, options: CompatibilityOptions): string[] {
    if (!(writer instanceof AvroSchema)) return []
    const checker = new AvroChecker(rolesOf(options), new WorkBudget())
    withinBudget(() => checker.check(this.#root, writer.#root, nameOf(this.#root)))
    return [...checker.warnings]
  }

  lint(): string[] {
    return ignoredDecimals(this.#root, nameOf(this.#root)).map(
      (path) =>
        `Avro ignores the logical type of ${path}. A decimal is written {"type": {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}}, with unquoted numbers and a scale of at most the precision.`,
    )
  }

  codec(): Codec {
    const type = this.#root
    return {
      encode: (value, options) =>
        attempt('encode the value as Avro', () => this.#encoding().write(toDatum(type, value, options))),
      decode: this.resolver(this),
      encodeReadable: (text) =>
        attempt('encode the value as Avro', () =>
          this.#encoding().write(readReadable(type, parseReadable(text))),
        ),
      decodeReadable: (payload) =>
        attempt('decode the Avro payload', () => printReadable(type, this.#encoding().read(payload))),
      rowType: () => avroRowType(type),
      sample: (nowMs) => avroSample(type, nowMs),
      fromJson: (text, onWarning) =>
        attempt("read Avro's JSON encoding", () => {
          // Each union adds a level.
          const json = parseJson(text, 2 * VALUE_DEPTH_MAX + 2)
          const budget = new WorkBudget(WORK_STEPS_MAX + 4 * text.length)
          return fromDatum(type, type, new JsonReader(budget, 'value', onWarning).read(type, json))
        }),
      toJson: (value) =>
        attempt("write Avro's JSON encoding", () =>
          datumToJson(type, toDatum(type, value, { ignorePrecision: true })),
        ),
    }
  }

  resolver(writer: ParsedSchema): (payload: Buffer) => unknown {
    if (!(writer instanceof AvroSchema))
      throw new SerdeError(`An Avro schema cannot read data of type ${writer.schemaType}`)
    return (payload) =>
      attempt('decode the Avro payload', () =>
        fromDatum(this.#root, writer.#root, writer.#encoding().read(payload)),
      )
  }

  declare(declarations: Declarations): void {
    declareAvro(this.#root, declarations)
  }

  #encoding(): BinaryEncoding {
    return (this.#binary ??= binaryEncoding(this.#root))
  }

  #print(options: AvroPrintOptions): string {
    try {
      return printAvro(this.#root, options)
    } catch (error) {
      if (error instanceof WorkLimitError)
        throw new InvalidSchemaError(`Cannot print the Avro schema: ${error.message}`)
      throw error
    }
  }
}

/** For Connect's converter. `schema` must be of type AVRO. */
export function avroTypeOf(schema: ParsedSchema): AvroType {
  return (schema as AvroSchema).root
}
