/** `ParsedSchema` for Protobuf, from a .proto file or from a FileDescriptorProto in base64. */

import {
  type DescField,
  type DescFile,
  type DescMessage,
  type FileRegistry,
  toBinary,
} from '@bufbuild/protobuf'
import { type FileDescriptorProto, FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { messageOf } from '../../common/errors.ts'
import { type Blame, withBlame } from '../../common/failures.ts'
import { rolesOf, schemaTypeChanged, withinBudget } from '../compatibility.ts'
import type { Declarations } from '../declarations.ts'
import {
  type Codec,
  type CompatibilityOptions,
  type Dependency,
  type Incompatibility,
  InvalidSchemaError,
  type ParsedSchema,
  type SchemaParser,
  SerdeError,
} from '../schema.ts'
import { cleanText, forEachDependency, quote } from '../schema-text.ts'
import { attempt } from '../value-checks.ts'
import { decodeMessage, protobufCodec } from './codec.ts'
import { type LinkedFile, ProtobufChecker } from './compatibility.ts'
import { parametersOf } from './confluent-options.ts'
import { join } from './descriptors.ts'
import { FileSet, isSerialized } from './file-set.ts'
import { readMessageIndexes } from './message-indexes.ts'
import { ProtoPrinter } from './printer.ts'
import { declareProtobuf } from './typescript.ts'

export const parseProtobufSchema: SchemaParser = (source, dependencies, { registered = false } = {}) => {
  const text = cleanText(source)
  try {
    const schema = new ProtobufSchema(text, dependencies, registered)
    // Parsing the printed text validates a descriptor as strictly as a file, and gives both the same canonical text.
    return isSerialized(text) ? new ProtobufSchema(schema.canonical, dependencies, registered) : schema
  } catch (error) {
    if (error instanceof InvalidSchemaError) throw error
    throw new InvalidSchemaError(`Invalid Protobuf schema: ${messageOf(error).slice(0, 300)}`)
  }
}

class ProtobufSchema implements ParsedSchema {
  readonly schemaType = 'PROTOBUF'
  readonly canonical: string
  readonly recordName: string | undefined
  readonly #files = new FileSet()
  readonly #file: FileDescriptorProto
  readonly #codecs = new Map<string | undefined, Codec>()
  #registry: FileRegistry | undefined

  constructor(text: string, dependencies: readonly Dependency[], isRegistered: boolean) {
    forEachDependency(dependencies, (dependency, name) => this.#files.addDependency(dependency, name))
    this.#file = this.#files.addRoot(text, isRegistered)
    // What is stored must be readable again, and indentation can make it larger.
    this.canonical = cleanText(this.#print(false))
    const [first] = this.#file.messageType
    this.recordName = first && join(this.#file.package, first.name)
  }

  normalized(): string {
    return this.#print(true)
  }

  formatted(format: string): string {
    if (format.toLowerCase() !== 'serialized') return this.canonical
    return Buffer.from(toBinary(FileDescriptorProtoSchema, this.#file)).toString('base64')
  }

  incompatibilities(writer: ParsedSchema, options: CompatibilityOptions): Incompatibility[] {
    if (!(writer instanceof ProtobufSchema)) return schemaTypeChanged(this, writer)
    return withinBudget((budget) =>
      new ProtobufChecker(this.#linked(), writer.#linked(), rolesOf(options), budget).check(),
    )
  }

  codec(message?: string): Codec {
    const codec = this.#codecs.get(message) ?? protobufCodec(this.#message(message), this.#types())
    this.#codecs.set(message, codec)
    return codec
  }

  resolver(writer: ParsedSchema, message?: string): (payload: Buffer) => unknown {
    if (!(writer instanceof ProtobufSchema))
      throw new SerdeError(`A Protobuf schema cannot read data of type ${writer.schemaType}`)
    return (payload) =>
      decodeMessage(payload, writer.#described(), (written) =>
        written === undefined ? this.#message(message) : this.#message(written.typeName, 'record'),
      )
  }

  messageOf(payload: Buffer): string {
    const { message } = attempt('decode the Protobuf payload', () =>
      readMessageIndexes(this.#described(), payload),
    )
    return (message ?? this.#message(undefined, 'record')).typeName
  }

  declare(declarations: Declarations): void {
    declareProtobuf([this.#message(undefined), ...this.#described().messages.slice(1)], declarations)
  }

  describe(name: string | undefined): DescribedMessage {
    return { message: this.#message(name), parametersOf }
  }

  /** A missing message is the set-up's fault if an option named it, and the record's if its payload did. */
  #message(name: string | undefined, blame: Blame = 'setup'): DescMessage {
    const file = this.#described()
    const types = this.#types()
    const message =
      name === undefined
        ? file.messages[0]
        : (types.getMessage(name) ?? types.getMessage(join(this.#file.package, name)))
    if (message?.file === file) return message
    const named = name === undefined ? '' : ` ${quote(name)}`
    throw withBlame(new SerdeError(`The Protobuf schema has no message${named}`), blame)
  }

  #described(): DescFile {
    return this.#types().getFile(this.#file.name) as DescFile
  }

  #types(): FileRegistry {
    return (this.#registry ??= attempt('use the Protobuf schema', () => this.#files.registryOf(this.#file)))
  }

  #linked(): LinkedFile {
    return { file: this.#file, symbols: this.#files.symbols }
  }

  #print(normalize: boolean): string {
    return new ProtoPrinter(
      this.#file,
      this.#files.symbols,
      this.#files.extensionsOf(this.#file),
      normalize,
    ).print()
  }
}

export interface DescribedMessage {
  readonly message: DescMessage
  /** The `params` of the field's option `confluent.field_meta`. */
  parametersOf(field: DescField): Readonly<Record<string, string>>
}

/** For Connect's converter. `schema` must be of type PROTOBUF. */
export function describeMessage(schema: ParsedSchema, name: string | undefined): DescribedMessage {
  return (schema as ProtobufSchema).describe(name)
}
