/** Resolves the type names of a descriptor in place, and checks the rules that protoc enforces. */
import {
  type DescriptorProto,
  type EnumDescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
} from '@bufbuild/protobuf/wkt'
import { quote } from '../schema-text.ts'
import type { WorkBudget } from '../work-budget.ts'
import {
  FIELD_NUMBER_MAX,
  has,
  invalid,
  isInOneof,
  isMapEntry,
  join,
  SCALAR_TYPES,
  scalarName,
} from './descriptors.ts'
import { type Definition, isType, type SymbolTable } from './symbols.ts'

/** Both ends are included. */
interface NumberRange {
  readonly first: number
  readonly last: number
  readonly owner: string
}

export class Linker {
  readonly #file: FileDescriptorProto
  readonly #symbols: SymbolTable
  readonly #visible: ReadonlySet<FileDescriptorProto>
  readonly #budget: WorkBudget
  readonly #allowsUnimported: boolean

  /** `visible` holds the file, its imports and their public imports. */
  constructor(
    file: FileDescriptorProto,
    symbols: SymbolTable,
    visible: ReadonlySet<FileDescriptorProto>,
    budget: WorkBudget,
    allowsUnimported: boolean,
  ) {
    this.#file = file
    this.#symbols = symbols
    this.#visible = visible
    this.#budget = budget
    this.#allowsUnimported = allowsUnimported
  }

  link(): void {
    const file = this.#file
    this.#scope(file.package, file.messageType, file.enumType, file.extension)
    for (const service of file.service) {
      for (const method of service.method) {
        const path = join(file.package, `${service.name}.${method.name}`)
        for (const side of ['inputType', 'outputType'] as const)
          method[side] = `.${this.#resolveMessage(method[side], file.package, path).fullName}`
      }
    }
  }

  #scope(
    scope: string,
    messages: DescriptorProto[],
    enums: EnumDescriptorProto[],
    extensions: FieldDescriptorProto[],
  ): void {
    for (const message of messages) this.#message(message, join(scope, message.name))
    for (const type of enums) this.#enum(type, join(scope, type.name))
    for (const extension of extensions) {
      const path = join(scope, extension.name)
      const { fullName, message } = this.#resolveMessage(extension.extendee, scope, path)
      extension.extendee = `.${fullName}`
      this.#budget.spend(message?.extensionRange.length)
      if (
        !message?.extensionRange.some(({ start, end }) => start <= extension.number && extension.number < end)
      )
        throw invalid(path, `${extension.number} is not in an extension range of ${fullName}`)
      this.#field(extension, scope)
    }
  }

  #message(message: DescriptorProto, path: string): void {
    const reservedNames = new Set(message.reservedName)
    for (const field of message.field) {
      this.#field(field, path)
      if (reservedNames.has(field.name))
        throw invalid(path, `the name of the field ${field.name} is reserved`)
      if (isInOneof(field) && !message.oneofDecl[field.oneofIndex])
        throw invalid(path, `the oneof of ${field.name} does not exist`)
    }
    if (this.#file.syntax === 'proto3' && message.extensionRange.length > 0)
      throw invalid(path, 'extensions are not allowed in proto3')
    const ranges = [
      ...message.field.map(({ number, name }) => ({
        first: number,
        last: number,
        owner: `the field ${name}`,
      })),
      ...message.reservedRange.map(({ start, end }) => ({
        first: start,
        last: end - 1,
        owner: 'a reserved range',
      })),
      ...message.extensionRange.map(({ start, end }) => ({
        first: start,
        last: end - 1,
        owner: 'an extension range',
      })),
    ]
    const outside = ranges.find(({ first, last }) => first < 1 || last > FIELD_NUMBER_MAX)
    if (outside) throw invalid(path, `${outside.owner} must have a number from 1 to ${FIELD_NUMBER_MAX}`)
    checkDisjoint(ranges, path)
    this.#scope(path, message.nestedType, message.enumType, message.extension)
  }

  #field(field: FieldDescriptorProto, scope: string): void {
    const path = join(scope, field.name)
    if (field.number >= 19_000 && field.number <= 19_999)
      throw invalid(path, 'the numbers 19000 to 19999 are reserved for Protobuf')
    const type = field.typeName === '' ? undefined : this.#resolve(field.typeName, scope, path)
    if (type) {
      field.typeName = `.${type.fullName}`
      if (type.enum || field.type !== Type.GROUP) field.type = type.enum ? Type.ENUM : Type.MESSAGE
    } else if (!has(field, 'type') || !SCALAR_TYPES.has(scalarName(field.type)))
      throw invalid(path, 'the field has no type')
    if (type?.message && isMapEntry(type.message)) checkMapEntry(type.message, path)
    if (!has(field, 'defaultValue')) return
    if (this.#file.syntax === 'proto3') throw invalid(path, 'defaults are not allowed in proto3')
    if (field.label === Label.REPEATED || type?.message)
      throw invalid(path, 'a repeated or message field cannot have a default')
    this.#budget.spend(type?.enum?.value.length)
    if (type?.enum && !type.enum.value.some(({ name }) => name === field.defaultValue))
      throw invalid(path, `the default ${quote(field.defaultValue)} is not a value of ${type.fullName}`)
  }

  #enum(type: EnumDescriptorProto, path: string): void {
    const [first] = type.value
    if (!first) throw invalid(path, 'an enum needs at least one value')
    if (this.#file.syntax === 'proto3' && first.number !== 0)
      throw invalid(path, 'the first value of an enum must be 0 in proto3')
    const reservedNames = new Set(type.reservedName)
    const reserved = type.value.find(({ name }) => reservedNames.has(name))
    if (reserved) throw invalid(path, `the name ${reserved.name} is reserved`)
    const allowsAliases =
      type.options?.allowAlias ||
      type.options?.uninterpretedOption.some(
        ({ name, identifierValue }) => name[0]?.namePart === 'allow_alias' && identifierValue === 'true',
      )
    const values = allowsAliases
      ? [...new Map(type.value.map((value) => [value.number, value])).values()]
      : type.value
    checkDisjoint(
      [
        ...values.map(({ number, name }) => ({ first: number, last: number, owner: `the value ${name}` })),
        ...type.reservedRange.map(({ start, end }) => ({
          first: start,
          last: end,
          owner: 'a reserved range',
        })),
      ],
      path,
    )
  }

  #resolve(name: string, scope: string, path: string): Definition {
    const type = this.#symbols.resolve(name, scope, isType, this.#budget)
    if (type && this.#visible.has(type.file)) return type

    // A name or a package of a file that is not imported must not hide an imported one.
    const imported = this.#symbols.resolve(name, scope, isType, this.#budget, this.#visible)
    if (imported) return imported

    if (!type)
      throw invalid(
        path,
        `unknown type ${quote(name)}. Define it, or import its file and add a reference to that`,
      )
    if (!this.#allowsUnimported)
      throw invalid(path, `${type.fullName} is defined in ${quote(type.file.name)}, which is not imported`)
    return type
  }

  #resolveMessage(name: string, scope: string, path: string): Definition {
    const type = this.#resolve(name, scope, path)
    if (!type.message) throw invalid(path, `${type.fullName} is not a message`)
    return type
  }
}

function checkDisjoint(ranges: NumberRange[], path: string): void {
  let previous: NumberRange | undefined
  for (const range of ranges.sort((left, right) => left.first - right.first)) {
    if (range.last < range.first) throw invalid(path, `${range.owner} ends before it starts`)
    if (previous && range.first <= previous.last)
      throw invalid(path, `${previous.owner} and ${range.owner} both have the number ${range.first}`)
    previous = range
  }
}

function checkMapEntry({ field: [key, value, extra] }: DescriptorProto, path: string): void {
  if (key?.number !== 1 || value?.number !== 2 || extra)
    throw invalid(path, 'a map entry must have a key and a value')
  if (key.typeName !== '' || [Type.FLOAT, Type.DOUBLE, Type.BYTES].includes(key.type))
    throw invalid(path, 'the key of a map must be an integer, a bool or a string')
}
