/** `ParsedSchema` for JSON Schema, drafts 4 to 2020-12. */
import { rolesOf, schemaTypeChanged, withinBudget } from '../compatibility.ts'
import type { Declarations } from '../declarations.ts'
import { compactJson, parseSchemaJson, printJson } from '../json.ts'
import { parseJsonValue, printJsonValue } from '../json-values.ts'
import type { Codec, CompatibilityOptions, Incompatibility, ParsedSchema, SchemaParser } from '../schema.ts'
import { cleanText, forEachDependency } from '../schema-text.ts'
import { attempt } from '../value-checks.ts'
import { JsonSchemaChecker } from './checker.ts'
import { JsonSchemaCompiler } from './compiler.ts'
import type { SchemaNode } from './node.ts'
import { declareJsonSchema } from './typescript.ts'
import { compileValidator } from './validator.ts'

const utf8 = new TextDecoder('utf-8', { fatal: true })

export const parseJsonSchema: SchemaParser = (source, dependencies) => {
  const compiler = new JsonSchemaCompiler()
  forEachDependency(dependencies, (dependency, name) => compiler.add(parseSchemaJson(dependency), name))
  const text = cleanText(source)
  const root = compiler.add(parseSchemaJson(text), '')
  compiler.resolveReferences()
  return new JsonSchema(compactJson(text), root)
}

class JsonSchema implements ParsedSchema {
  readonly schemaType = 'JSON'
  readonly canonical: string
  readonly recordName: string | undefined
  readonly #root: SchemaNode
  #validate: ((text: string) => void) | undefined

  constructor(canonical: string, root: SchemaNode) {
    this.canonical = canonical
    this.recordName = root.title
    this.#root = root
  }

  normalized(): string {
    return printJson(parseSchemaJson(this.canonical), { sortKeys: true })
  }

  formatted(): string {
    return this.canonical
  }

  incompatibilities(writer: ParsedSchema, options: CompatibilityOptions): Incompatibility[] {
    if (!(writer instanceof JsonSchema)) return schemaTypeChanged(this, writer)
    return withinBudget((budget) =>
      new JsonSchemaChecker(rolesOf(options), options.policy === 'LENIENT', budget).check(this.#root, [
        writer.#root,
      ]),
    )
  }

  /** `decode` does not validate: Confluent's serializers do not by default, so a topic may hold such records. */
  codec(): Codec {
    const validated = (text: string): string => {
      this.#validate ??= compileValidator(this.#root)
      this.#validate(text)
      return text
    }
    return {
      encode: (value) =>
        attempt('encode the value as JSON', () => Buffer.from(validated(printJsonValue(value)))),
      decode: (payload) => attempt('decode the JSON payload', () => parseJsonValue(utf8.decode(payload))),
      fromJson: (text) => attempt('read the JSON', () => parseJsonValue(text)),
      toJson: (value) => attempt('write the JSON', () => printJsonValue(value)),
    }
  }

  declare(declarations: Declarations): void {
    declareJsonSchema(this.#root, declarations)
  }
}
