/**
 * Parses a .proto file into a descriptor whose type names and options are not resolved yet.
 *
 * protobufjs has a parser, but its model loses what a descriptor needs: the order of imports, 64-bit defaults, and
 * whether an option's value is a string or an enum.
 */
import { create, type DescMessage } from '@bufbuild/protobuf'
import * as pb from '@bufbuild/protobuf/wkt'
import { MESSAGE_DEPTH_MAX, OPTIONS_MAX } from '../limits.ts'
import { quote } from '../schema-text.ts'
import { defaultJsonName, ENUM_NUMBER_MAX, FIELD_NUMBER_MAX, has, SCALAR_TYPES } from './descriptors.ts'
import { Lexer } from './lexer.ts'
import { parseDefault, parseOption } from './option-parser.ts'

const { FieldDescriptorProto_Label: Label, FieldDescriptorProto_Type: Type } = pb
const LABELS = new Map([
  ['optional', Label.OPTIONAL],
  ['required', Label.REQUIRED],
  ['repeated', Label.REPEATED],
])
const SHARING_RANGES_MAX = 16
const EDITIONS = new Map([
  ['2023', pb.Edition.EDITION_2023],
  ['2024', pb.Edition.EDITION_2024],
])

interface HasOptions {
  options?: { uninterpretedOption: pb.UninterpretedOption[] } | undefined
}

/** Where a field is declared. Its group or map entry goes to `types`. */
interface FieldContext {
  readonly types: pb.DescriptorProto[]
  readonly oneofIndex?: number
  readonly extendee?: string
}

export function parseProto(text: string): pb.FileDescriptorProto {
  return new Parser(text).parse()
}

class Parser {
  readonly #lexer: Lexer
  readonly #file = create(pb.FileDescriptorProtoSchema)
  #depth = 0

  constructor(text: string) {
    this.#lexer = new Lexer(text)
  }

  parse(): pb.FileDescriptorProto {
    const lexer = this.#lexer
    const file = this.#file
    this.#syntax()
    while (lexer.kind !== 'end') {
      if (lexer.accept(';')) continue
      if (lexer.accept('package')) this.#package()
      else if (/^import$/.test(lexer.text)) this.#import()
      else if (lexer.accept('option')) this.#option(file, pb.FileOptionsSchema)
      else if (lexer.accept('message')) file.messageType.push(this.#message(lexer.identifier()))
      else if (lexer.accept('enum')) file.enumType.push(this.#enum())
      else if (lexer.accept('service')) file.service.push(this.#service())
      else if (lexer.accept('extend')) this.#extend(file.extension, file.messageType)
      else throw lexer.unexpected('message, enum, service, extend, import, package or option')
    }
    return file
  }

  #syntax(): void {
    const lexer = this.#lexer
    if (lexer.text !== 'syntax' && lexer.text !== 'edition') return
    const keyword = lexer.next()
    lexer.expect('=')
    const name = lexer.bytes().toString()
    const edition = keyword === 'edition' ? EDITIONS.get(name) : undefined
    if (edition) Object.assign(this.#file, { syntax: 'editions', edition })
    else if (keyword === 'syntax' && name === 'proto3') this.#file.syntax = name
    else if (keyword !== 'syntax' || name !== 'proto2')
      throw lexer.error(`the ${keyword} ${quote(name)} is not supported`)
    lexer.expect(';')
  }

  #package(): void {
    if (this.#file.package !== '') throw this.#lexer.error('the file has two packages')
    this.#file.package = this.#lexer.dottedName()
    this.#lexer.expect(';')
  }

  #import(): void {
    const lexer = this.#lexer
    const file = this.#file
    lexer.next()
    if (lexer.accept('public')) file.publicDependency.push(file.dependency.length)
    else if (lexer.accept('weak')) file.weakDependency.push(file.dependency.length)
    file.dependency.push(lexer.bytes().toString())
    lexer.expect(';')
  }

  #block(statement: () => void): void {
    this.#lexer.expect('{')
    while (!this.#lexer.accept('}')) {
      if (this.#lexer.kind === 'end') throw this.#lexer.unexpected('"}"')
      if (!this.#lexer.accept(';')) statement()
    }
  }

  #message(name: string): pb.DescriptorProto {
    const lexer = this.#lexer
    if (++this.#depth > MESSAGE_DEPTH_MAX)
      throw lexer.error(`messages are nested more than ${MESSAGE_DEPTH_MAX} levels deep`)
    const message = create(pb.DescriptorProtoSchema, { name })
    this.#block(() => {
      if (lexer.accept('message')) message.nestedType.push(this.#message(lexer.identifier()))
      else if (lexer.accept('enum')) message.enumType.push(this.#enum())
      else if (lexer.accept('option')) this.#option(message, pb.MessageOptionsSchema)
      else if (lexer.accept('oneof')) this.#oneof(message)
      else if (lexer.accept('extend')) this.#extend(message.extension, message.nestedType)
      else if (lexer.accept('extensions')) this.#extensions(message)
      else if (lexer.accept('reserved'))
        for (const [start, last] of this.#reserved(message.reservedName, FIELD_NUMBER_MAX))
          message.reservedRange.push(create(pb.DescriptorProto_ReservedRangeSchema, { start, end: last + 1 }))
      else message.field.push(this.#field({ types: message.nestedType }))
    })
    this.#depth--
    addSyntheticOneofs(message)
    return message
  }

  #oneof(message: pb.DescriptorProto): void {
    const oneof = create(pb.OneofDescriptorProtoSchema, { name: this.#lexer.identifier() })
    const oneofIndex = message.oneofDecl.push(oneof) - 1
    const fieldsBefore = message.field.length
    this.#block(() => {
      if (this.#lexer.accept('option')) this.#option(oneof, pb.OneofOptionsSchema)
      else message.field.push(this.#field({ types: message.nestedType, oneofIndex }))
    })
    if (message.field.length === fieldsBefore)
      throw this.#lexer.error(`the oneof ${oneof.name} has no fields`)
  }

  #extend(extensions: pb.FieldDescriptorProto[], types: pb.DescriptorProto[]): void {
    const extendee = this.#lexer.dottedName()
    this.#block(() => extensions.push(this.#field({ types, extendee })))
  }

  #field({ types, ...placement }: FieldContext): pb.FieldDescriptorProto {
    const lexer = this.#lexer
    const field = create(pb.FieldDescriptorProtoSchema, placement)
    const isMap = lexer.text === 'map' && lexer.peek() === '<'
    if (isMap && Object.keys(placement).length > 0)
      throw lexer.error('a map cannot be in a oneof or be an extension')
    if (!isMap) this.#label(field)
    const entry = isMap ? this.#mapEntry() : undefined
    const isGroup = !isMap && this.#file.syntax === '' && lexer.accept('group')
    if (!isMap && !isGroup) this.#type(field)
    const name = lexer.identifier()
    field.name = isGroup ? name.toLowerCase() : name
    field.jsonName = defaultJsonName(field.name)
    lexer.expect('=')
    field.number = this.#int32()
    this.#inlineOptions(field, pb.FieldOptionsSchema, () => this.#pseudoOption(field))
    if (entry) {
      entry.name = `${defaultJsonName(`_${name}`)}Entry`
      types.push(entry)
      Object.assign(field, { label: Label.REPEATED, typeName: entry.name })
    }
    if (isGroup) {
      types.push(this.#message(name))
      Object.assign(field, { type: Type.GROUP, typeName: name })
    } else lexer.expect(';')
    return field
  }

  #label(field: pb.FieldDescriptorProto): void {
    const lexer = this.#lexer
    const { syntax } = this.#file
    const label = LABELS.get(lexer.text)
    field.label = label ?? Label.OPTIONAL
    if (has(field, 'oneofIndex')) {
      if (label) throw lexer.error('a field of a oneof takes no label')
    } else if (!label) {
      if (syntax === '')
        throw lexer.unexpected(
          'required, optional or repeated, since the file does not start with syntax = "proto3";',
        )
    } else if (
      (syntax === 'proto3' && label === Label.REQUIRED) ||
      (syntax === 'editions' && label !== Label.REPEATED)
    )
      throw lexer.error(`${lexer.text} is not allowed in ${syntax}`)
    else if (lexer.next() === 'optional' && syntax === 'proto3') field.proto3Optional = true
  }

  #type(field: pb.FieldDescriptorProto): void {
    const name = this.#lexer.dottedName()
    const scalar = SCALAR_TYPES.get(name)
    if (scalar) field.type = scalar
    else field.typeName = name
  }

  #mapEntry(): pb.DescriptorProto {
    this.#lexer.expect('map')
    const field = ['key', 'value'].map((name, index) => {
      this.#lexer.expect(index === 0 ? '<' : ',')
      const part = create(pb.FieldDescriptorProtoSchema, {
        name,
        jsonName: name,
        number: index + 1,
        label: Label.OPTIONAL,
      })
      this.#type(part)
      return part
    })
    this.#lexer.expect('>')
    return create(pb.DescriptorProtoSchema, { field, options: { mapEntry: true } })
  }

  /** `default` and `json_name` look like options, but are fields of the descriptor. */
  #pseudoOption(field: pb.FieldDescriptorProto): boolean {
    const lexer = this.#lexer
    if (lexer.text !== 'default' && lexer.text !== 'json_name') return false
    const name = lexer.next()
    lexer.expect('=')
    if (name === 'json_name') field.jsonName = lexer.bytes().toString()
    else field.defaultValue = parseDefault(lexer, has(field, 'type') ? field.type : undefined)
    return true
  }

  #enum(): pb.EnumDescriptorProto {
    const lexer = this.#lexer
    const type = create(pb.EnumDescriptorProtoSchema, { name: lexer.identifier() })
    this.#block(() => {
      if (lexer.accept('option')) this.#option(type, pb.EnumOptionsSchema)
      else if (lexer.accept('reserved'))
        for (const [start, end] of this.#reserved(type.reservedName, ENUM_NUMBER_MAX))
          type.reservedRange.push(create(pb.EnumDescriptorProto_EnumReservedRangeSchema, { start, end }))
      else {
        const value = create(pb.EnumValueDescriptorProtoSchema, { name: lexer.identifier() })
        lexer.expect('=')
        value.number = this.#int32()
        this.#inlineOptions(value, pb.EnumValueOptionsSchema)
        lexer.expect(';')
        type.value.push(value)
      }
    })
    return type
  }

  #service(): pb.ServiceDescriptorProto {
    const lexer = this.#lexer
    const service = create(pb.ServiceDescriptorProtoSchema, { name: lexer.identifier() })
    this.#block(() => {
      if (lexer.accept('option')) this.#option(service, pb.ServiceOptionsSchema)
      else service.method.push(this.#method())
    })
    return service
  }

  #method(): pb.MethodDescriptorProto {
    const lexer = this.#lexer
    lexer.expect('rpc')
    const method = create(pb.MethodDescriptorProtoSchema, { name: lexer.identifier() })
    for (const [streaming, type] of [
      ['clientStreaming', 'inputType'],
      ['serverStreaming', 'outputType'],
    ] as const) {
      if (type === 'outputType') lexer.expect('returns')
      lexer.expect('(')
      if (lexer.accept('stream')) method[streaming] = true
      method[type] = lexer.dottedName()
      lexer.expect(')')
    }
    if (lexer.accept(';')) return method
    this.#block(() => {
      lexer.expect('option')
      this.#option(method, pb.MethodOptionsSchema)
    })
    return method
  }

  #extensions(message: pb.DescriptorProto): void {
    const ranges = this.#ranges(FIELD_NUMBER_MAX)
    const holder: Pick<pb.DescriptorProto_ExtensionRange, 'options'> = {}
    this.#inlineOptions(holder, pb.ExtensionRangeOptionsSchema)
    // Each range would get a copy, which multiplies the size of the schema.
    if (holder.options && ranges.length > SHARING_RANGES_MAX)
      throw this.#lexer.error('too many ranges share their options')
    this.#lexer.expect(';')
    for (const [start, last] of ranges)
      message.extensionRange.push(
        create(pb.DescriptorProto_ExtensionRangeSchema, { start, end: last + 1, ...holder }),
      )
  }

  /** Appends reserved names to `names`, and returns reserved numbers. */
  #reserved(names: string[], max: number): [number, number][] {
    const lexer = this.#lexer
    const ranges = lexer.kind === 'string' || lexer.kind === 'identifier' ? [] : this.#ranges(max)
    if (ranges.length === 0)
      do names.push(lexer.kind === 'string' ? lexer.bytes().toString() : lexer.identifier())
      while (lexer.accept(','))
    lexer.expect(';')
    return ranges
  }

  /** Both ends are included. */
  #ranges(max: number): [number, number][] {
    const ranges: [number, number][] = []
    do {
      const start = this.#int32()
      ranges.push([
        start,
        this.#lexer.accept('to') ? (this.#lexer.accept('max') ? max : this.#int32()) : start,
      ])
    } while (this.#lexer.accept(','))
    return ranges
  }

  #int32(): number {
    const integer = this.#lexer.integer()
    if (BigInt.asIntN(32, integer) !== integer) throw this.#lexer.error(`${integer} does not fit in 32 bits`)
    return Number(integer)
  }

  #option(owner: HasOptions, schema: DescMessage): void {
    this.#addOption(owner, schema)
    this.#lexer.expect(';')
  }

  #inlineOptions(owner: HasOptions, schema: DescMessage, parseOther?: () => boolean): void {
    if (!this.#lexer.accept('[')) return
    do if (!parseOther?.()) this.#addOption(owner, schema)
    while (this.#lexer.accept(','))
    this.#lexer.expect(']')
  }

  #addOption(owner: HasOptions, schema: DescMessage): void {
    owner.options ??= create(schema) as pb.FieldOptions
    if (owner.options.uninterpretedOption.push(parseOption(this.#lexer)) > OPTIONS_MAX)
      throw this.#lexer.error(`an element has more than ${OPTIONS_MAX} options`)
  }
}

/** A descriptor expresses `optional` in proto3 as a oneof with one field, after the declared oneofs. */
function addSyntheticOneofs(message: pb.DescriptorProto): void {
  const taken = new Set([...message.field, ...message.oneofDecl].map(({ name }) => name))
  // The linker refuses equal names. Skipping them here keeps the search for a free name short.
  const optional = new Map(
    message.field.filter((field) => field.proto3Optional).map((field) => [field.name, field]),
  )
  for (const field of optional.values()) {
    let name = field.name.startsWith('_') ? field.name : `_${field.name}`
    while (taken.has(name)) name = `X${name}`
    taken.add(name)
    field.oneofIndex = message.oneofDecl.push(create(pb.OneofDescriptorProtoSchema, { name })) - 1
  }
}
