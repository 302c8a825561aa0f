/** The changes of a Protobuf schema that Confluent's registry refuses. The rules describe the step from writer to reader. */
import {
  type DescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
} from '@bufbuild/protobuf/wkt'
import { addAll, type Roles } from '../compatibility.ts'
import type { Incompatibility } from '../schema.ts'
import type { WorkBudget } from '../work-budget.ts'
import { isInOneof, isMapEntry, join, scalarName } from './descriptors.ts'
import type { SymbolTable } from './symbols.ts'

export interface LinkedFile {
  readonly file: FileDescriptorProto
  readonly symbols: SymbolTable
}

/** The types of a group have the same encoding. */
const GROUPS: readonly (readonly Type[])[] = [
  [Type.INT32, Type.INT64, Type.UINT32, Type.UINT64, Type.BOOL, Type.ENUM],
  [Type.SINT32, Type.SINT64],
  [Type.STRING, Type.BYTES],
  [Type.FIXED32, Type.SFIXED32],
  [Type.FIXED64, Type.SFIXED64],
]
const LENGTH_DELIMITED = [Type.STRING, Type.BYTES, Type.MESSAGE, Type.GROUP]
const NEW_NUMBER = 'Keep the field as it was, and add a field with a new number'

export class ProtobufChecker {
  readonly #reader: LinkedFile
  readonly #writer: LinkedFile
  readonly #roles: Roles
  readonly #budget: WorkBudget
  readonly #found: Incompatibility[] = []
  /** The writer's messages to compare, with their counterpart and name. It grows as fields lead to imported messages. */
  readonly #pairs = new Map<DescriptorProto, readonly [DescriptorProto, string]>()

  constructor(reader: LinkedFile, writer: LinkedFile, roles: Roles, budget: WorkBudget) {
    this.#reader = reader
    this.#writer = writer
    this.#roles = roles
    this.#budget = budget
  }

  check(): Incompatibility[] {
    const { file: reader } = this.#reader
    const { file: writer } = this.#writer
    const roles = this.#roles
    if (reader.package !== writer.package)
      this.#report(
        'PACKAGE_CHANGED',
        reader.package || '/',
        `The package is "${reader.package}" in ${roles.reader} and "${writer.package}" in ${roles.writer}`,
        'Keep the package',
      )
    this.#pairMessages(reader.messageType, writer.messageType, writer.package)
    for (const [written, [read, path]] of this.#pairs) this.#message(read, written, path)
    return this.#found
  }

  #pairMessages(read: readonly DescriptorProto[], written: readonly DescriptorProto[], scope: string): void {
    const byName = new Map(read.map((message) => [message.name, message]))
    for (const message of written.filter((other) => !isMapEntry(other))) {
      const counterpart = byName.get(message.name)
      const path = join(scope, message.name)
      if (counterpart) this.#pairs.set(message, [counterpart, path])
      else
        this.#report(
          'MESSAGE_REMOVED',
          path,
          `The message ${message.name} of ${this.#roles.writer} is missing from ${this.#roles.reader}`,
          this.#roles.readerIsNew
            ? 'Keep the message'
            : 'Define the message in a referenced schema, or use the compatibility level BACKWARD',
        )
    }
  }

  #message(reader: DescriptorProto, writer: DescriptorProto, path: string): void {
    this.#budget.spend(1 + reader.field.length + writer.field.length)
    const roles = this.#roles
    const read = byNumber(reader)
    const written = byNumber(writer)
    for (const field of reader.field) {
      const before = written.get(field.number)
      if (before) this.#field(field, before, `${path}.${field.name}`)
      if (field.label === Label.REQUIRED && before?.label !== Label.REQUIRED)
        this.#report(
          'REQUIRED_FIELD_ADDED',
          `${path}.${field.name}`,
          `The field ${describe(field)} is required in ${roles.reader}, but data of ${roles.writer} may lack it`,
          'Do not add or remove required fields',
        )
    }
    for (const field of writer.field)
      if (field.label === Label.REQUIRED && !read.has(field.number))
        this.#report(
          'REQUIRED_FIELD_REMOVED',
          `${path}.${field.name}`,
          `The required field ${describe(field)} of ${roles.writer} is missing from ${roles.reader}`,
          'Do not add or remove required fields',
        )
    this.#oneofs(reader, writer, path)
    this.#pairMessages(reader.nestedType, writer.nestedType, path)
  }

  #field(reader: FieldDescriptorProto, writer: FieldDescriptorProto, path: string): void {
    const roles = this.#roles
    const read = this.#reader.symbols.get(reader.typeName)
    const written = this.#writer.symbols.get(writer.typeName)
    const typeChanged = (rule: string): void =>
      this.#report(
        rule,
        path,
        `The field ${describe(reader)} is of type ${typeOf(reader)} in ${roles.reader} and ${typeOf(writer)} in ${roles.writer}`,
        NEW_NUMBER,
      )
    if (read?.message && written?.message && reader.type === writer.type) {
      // The name of a map's entry follows that of the field, which may change.
      const areMaps = isMapEntry(read.message) && isMapEntry(written.message)
      if (
        !areMaps &&
        localName(reader, this.#reader) !== localName(writer, this.#writer) &&
        reader.typeName !== writer.typeName
      )
        typeChanged('FIELD_NAMED_TYPE_CHANGED')
      else if (!this.#pairs.has(written.message))
        this.#pairs.set(written.message, [read.message, areMaps ? path : written.fullName])
    } else if (read?.message || written?.message) typeChanged('FIELD_KIND_CHANGED')
    else if (
      reader.type !== writer.type &&
      !GROUPS.some((group) => group.includes(reader.type) && group.includes(writer.type))
    )
      typeChanged('FIELD_SCALAR_KIND_CHANGED')
    else if (reader.label !== writer.label && !LENGTH_DELIMITED.includes(reader.type))
      this.#report(
        'FIELD_NUMERIC_LABEL_CHANGED',
        path,
        `The numeric field ${describe(reader)} is ${labelOf(reader)} in ${roles.reader} and ${labelOf(writer)} in ${roles.writer}`,
        NEW_NUMBER,
      )
  }

  #oneofs(reader: DescriptorProto, writer: DescriptorProto, path: string): void {
    const roles = this.#roles
    const written = byNumber(writer)
    const writtenOneofs = oneofsOf(writer)
    for (const [name, fields] of oneofsOf(reader)) {
      const oneofPath = `${path}.${name}`
      const numbers = new Set(fields.map(({ number }) => number))
      const before = new Set(writtenOneofs.get(name))
      for (const field of before)
        if (!numbers.has(field.number))
          this.#report(
            'ONEOF_FIELD_REMOVED',
            `${oneofPath}.${field.name}`,
            `The field ${describe(field)} is in the oneof ${name} in ${roles.writer}, but not in ${roles.reader}`,
            'Have the field in the oneof in both schemas',
          )
      const moved = fields
        .flatMap(({ number }) => written.get(number) ?? [])
        .filter((field) => !before.has(field))
      // Fields that come from one oneof were never set together.
      const origins = new Set(moved.map((field) => (isInOneof(field) ? field.oneofIndex : field)))
      const description = `The oneof ${name} of ${roles.reader} holds ${moved.slice(0, 10).map(describe).join(', ')}, which data of ${roles.writer} may set together with another of its fields`
      const remedy = 'Move at most one existing field, and only into a new oneof'
      if (origins.size > 1) this.#report('MULTIPLE_FIELDS_MOVED_TO_ONEOF', oneofPath, description, remedy)
      else if (origins.size === 1 && before.size > 0)
        this.#report('FIELD_MOVED_TO_EXISTING_ONEOF', oneofPath, description, remedy)
    }
  }

  #report(rule: string, path: string, description: string, remedy: string): void {
    addAll(this.#found, [{ rule, path, description, remedy }])
  }
}

function byNumber(message: DescriptorProto): Map<number, FieldDescriptorProto> {
  return new Map(message.field.map((field) => [field.number, field]))
}

function oneofsOf(message: DescriptorProto): Map<string | undefined, FieldDescriptorProto[]> {
  return Map.groupBy(message.field.filter(isInOneof), (field) => message.oneofDecl[field.oneofIndex]?.name)
}

/** Without the file's package, whose change is reported once. */
function localName({ typeName }: FieldDescriptorProto, { file, symbols }: LinkedFile): string {
  return symbols.get(typeName)?.file === file
    ? typeName.slice(file.package.length + 1).replace(/^\./, '')
    : typeName
}

function describe(field: FieldDescriptorProto): string {
  return `${field.name} = ${field.number}`
}

function typeOf(field: FieldDescriptorProto): string {
  return field.typeName.slice(1) || scalarName(field.type)
}

function labelOf(field: FieldDescriptorProto): string {
  return field.label === Label.REPEATED
    ? 'repeated'
    : field.label === Label.REQUIRED
      ? 'required'
      : 'optional'
}
