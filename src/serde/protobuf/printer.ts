/** Prints a linked descriptor as a .proto file, in the layout of Confluent's registry. */
import * as pb from '@bufbuild/protobuf/wkt'
import { WorkBudget } from '../work-budget.ts'
import {
  defaultJsonName,
  ENUM_NUMBER_MAX,
  FIELD_NUMBER_MAX,
  has,
  invalid,
  isInOneof,
  isMapEntry,
  join,
  SCALAR_TYPES,
  scalarName,
} from './descriptors.ts'
import { escapeBytes, stringLiteral, unescapeBytes } from './lexer.ts'
import { type Extensions, type Options, printOptions } from './options.ts'
import { type Definition, isType, type SymbolTable } from './symbols.ts'

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = pb
/** A type with one of these names must be qualified. */
const KEYWORDS =
  /^(message|enum|oneof|option|extend|extensions|reserved|optional|required|repeated|group|stream|map)(\.|$)/

export class ProtoPrinter {
  readonly #file: pb.FileDescriptorProto
  readonly #symbols: SymbolTable
  readonly #extensions: Extensions
  /** Sorts what has no meaningful order, and qualifies every type name. */
  readonly #normalize: boolean
  readonly #budget = new WorkBudget()
  /** Groups and map entries, which are printed as part of their field. */
  readonly #inlined = new Set<pb.DescriptorProto>()

  constructor(
    file: pb.FileDescriptorProto,
    symbols: SymbolTable,
    extensions: Extensions,
    normalize: boolean,
  ) {
    this.#file = file
    this.#symbols = symbols
    this.#extensions = extensions
    this.#normalize = normalize
  }

  print(): string {
    const file = this.#file
    const syntax =
      file.syntax === 'editions'
        ? `edition = "${pb.Edition[file.edition]?.replace('EDITION_', '')}";`
        : `syntax = ${stringLiteral(file.syntax || 'proto2')};`
    const publics = new Set(file.publicDependency)
    const weaks = new Set(file.weakDependency)
    const imports = file.dependency.map(
      (name, index) =>
        `import ${publics.has(index) ? 'public ' : weaks.has(index) ? 'weak ' : ''}${stringLiteral(name)};`,
    )
    const extensions = this.#extends(file.extension, file.package)
    return `${paragraphs([
      [syntax, ...(file.package === '' ? [] : [`package ${file.package};`])],
      this.#normalize ? imports.sort() : imports,
      this.#optionStatements(file.options),
      this.#types(file.messageType, file.enumType, file.package),
      extensions,
      file.service.map((service) => this.#service(service)),
    ])}\n`
  }

  #types(
    messages: readonly pb.DescriptorProto[],
    enums: readonly pb.EnumDescriptorProto[],
    scope: string,
  ): string[] {
    return [
      ...messages
        .filter((message) => !this.#inlined.has(message))
        .map((message) => `message ${message.name} ${this.#body(message, join(scope, message.name))}`),
      ...enums.map((type) => this.#enum(type)),
    ]
  }

  #body(message: pb.DescriptorProto, scope: string): string {
    const byOneof = Map.groupBy(this.#sorted(message.field), (field) =>
      isInOneof(field) ? field.oneofIndex : -1,
    )
    const fields = (index: number): string[] =>
      (byOneof.get(index) ?? []).map((field) => this.#field(field, scope))
    const plain = fields(-1)
    const oneofs = [...byOneof.keys()]
      .filter((index) => index >= 0)
      .map((index) => {
        const oneof = message.oneofDecl[index] as pb.OneofDescriptorProto
        return `oneof ${oneof.name} ${block([this.#optionStatements(oneof.options), fields(index)])}`
      })
    const extensions = this.#extends(message.extension, scope)
    return block([
      this.#reserved(
        message.reservedRange.map(({ start, end }) => ({ start, end: end - 1 })),
        message.reservedName,
        FIELD_NUMBER_MAX,
      ),
      this.#optionStatements(message.options),
      plain,
      oneofs,
      message.extensionRange.map(
        ({ start, end, options }) =>
          `extensions ${range(start, end - 1, FIELD_NUMBER_MAX)}${inline(this.#options(options))};`,
      ),
      extensions,
      this.#types(message.nestedType, message.enumType, scope),
    ])
  }

  #field(field: pb.FieldDescriptorProto, scope: string): string {
    const options = [
      ...(has(field, 'defaultValue') ? [`default = ${defaultLiteral(field)}`] : []),
      ...(field.jsonName === '' || field.jsonName === defaultJsonName(field.name)
        ? []
        : [`json_name = ${stringLiteral(field.jsonName)}`]),
      ...this.#options(field.options),
    ]
    const tail = `= ${field.number}${inline(options)}`
    const { message, fullName } = this.#symbols.get(field.typeName) ?? {}
    const isGroup = field.type === Type.GROUP && this.#file.syntax !== 'editions'
    if (!message || !(isGroup || isMapEntry(message)))
      return `${this.#label(field)}${this.#typeOf(field, scope)} ${field.name} ${tail};`
    if (fullName !== join(scope, message.name) || this.#inlined.has(message))
      throw invalid(
        join(scope, field.name),
        'the type of a map or group must be declared for that field alone',
      )
    this.#inlined.add(message)
    if (isGroup) return `${this.#label(field)}group ${message.name} ${tail} ${this.#body(message, fullName)}`
    return `map<${message.field.map((part) => this.#typeOf(part, fullName)).join(', ')}> ${field.name} ${tail};`
  }

  #label(field: pb.FieldDescriptorProto): string {
    if (field.label === Label.REPEATED) return 'repeated '
    if (field.label === Label.REQUIRED) return 'required '
    const isProto2 = this.#file.syntax === '' || this.#file.syntax === 'proto2'
    return field.proto3Optional || (isProto2 && !isInOneof(field)) ? 'optional ' : ''
  }

  #typeOf(field: pb.FieldDescriptorProto, scope: string): string {
    return field.typeName === '' ? scalarName(field.type) : this.#typeName(field.typeName, scope)
  }

  /** As people write it: as short as possible within the package, and in full for another package. */
  #typeName(qualified: string, scope: string): string {
    if (this.#normalize) return qualified
    const type = this.#symbols.get(qualified) as Definition
    const parts = type.fullName.split('.')
    for (let start = type.file.package === this.#file.package ? parts.length - 1 : 0; start >= 0; start--) {
      const name = parts.slice(start).join('.')
      if (SCALAR_TYPES.has(name) || KEYWORDS.test(name)) continue
      if (this.#symbols.resolve(name, scope, isType, this.#budget) === type) return name
    }
    return qualified
  }

  #enum(type: pb.EnumDescriptorProto): string {
    // The first value is the default, so it stays first.
    const values = [...type.value.slice(0, 1), ...this.#sorted(type.value.slice(1))]
    return `enum ${type.name} ${block([
      this.#reserved(type.reservedRange, type.reservedName, ENUM_NUMBER_MAX),
      [
        ...this.#optionStatements(type.options),
        ...values.map(({ name, number, options }) => `${name} = ${number}${inline(this.#options(options))};`),
      ],
    ])}`
  }

  #extends(extensions: readonly pb.FieldDescriptorProto[], scope: string): string[] {
    return [...Map.groupBy(extensions, ({ extendee }) => extendee)].map(
      ([extendee, fields]) =>
        `extend ${this.#typeName(extendee, scope)} ${block([this.#sorted(fields).map((field) => this.#field(field, scope))])}`,
    )
  }

  #service(service: pb.ServiceDescriptorProto): string {
    const side = (isStream: boolean, type: string): string =>
      `(${isStream ? 'stream ' : ''}${this.#typeName(type, this.#file.package)})`
    const methods = service.method.map((method) => {
      const options = this.#optionStatements(method.options)
      return `rpc ${method.name} ${side(method.clientStreaming, method.inputType)} returns ${side(method.serverStreaming, method.outputType)}${options.length === 0 ? ';' : ` ${block([options])}`}`
    })
    return `service ${service.name} ${block([this.#optionStatements(service.options), methods])}`
  }

  #reserved(
    ranges: readonly { start: number; end: number }[],
    names: readonly string[],
    max: number,
  ): string[] {
    const numbers = (
      this.#normalize ? ranges.toSorted((left, right) => left.start - right.start) : ranges
    ).map(({ start, end }) => range(start, end, max))
    const quoted = (this.#normalize ? names.toSorted() : names).map((name) =>
      this.#file.syntax === 'editions' && /^[A-Za-z_]\w*$/.test(name) ? name : stringLiteral(name),
    )
    return [numbers, quoted].filter((list) => list.length > 0).map((list) => `reserved ${list.join(', ')};`)
  }

  #sorted<T extends { readonly number: number }>(items: readonly T[]): readonly T[] {
    return this.#normalize ? items.toSorted((left, right) => left.number - right.number) : items
  }

  /** By name. The values of a repeated option keep their order. */
  #options(options: Options | undefined): string[] {
    const byName = Map.groupBy(printOptions(options, this.#extensions), (option) =>
      option.slice(0, option.indexOf(' ')),
    )
    return [...byName.keys()].sort().flatMap((name) => byName.get(name) ?? [])
  }

  #optionStatements(options: Options | undefined): string[] {
    return this.#options(options).map((option) => `option ${option};`)
  }
}

function defaultLiteral({ type, defaultValue, name }: pb.FieldDescriptorProto): string {
  if (type === Type.STRING) return stringLiteral(defaultValue)
  if (type === Type.BYTES) return `"${escapeBytes(unescapeBytes(defaultValue))}"`
  if (!/^[\w.+-]+$/.test(defaultValue)) throw invalid(name, 'the default is not a valid value')
  return defaultValue
}

function range(first: number, last: number, max: number): string {
  return first === last ? String(first) : `${first} to ${last === max ? 'max' : last}`
}

function inline(options: readonly string[]): string {
  if (options.length === 0) return ''
  return options.length === 1 ? ` [${options[0]}]` : ` [\n${indent(options.join(',\n'))}\n]`
}

function paragraphs(groups: readonly (readonly string[])[]): string {
  return groups
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n')
}

function block(groups: readonly (readonly string[])[]): string {
  const body = paragraphs(groups)
  return body === '' ? '{}' : `{\n${indent(body)}\n}`
}

function indent(text: string): string {
  return `  ${text.replace(/\n(?!\n)/g, '\n  ')}`
}
