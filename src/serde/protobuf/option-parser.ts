/** Parses options and default values. Options stay uninterpreted until the extensions that they name are known. */
import { create } from '@bufbuild/protobuf'
import {
  FieldDescriptorProto_Type as Type,
  type UninterpretedOption,
  UninterpretedOptionSchema,
} from '@bufbuild/protobuf/wkt'
import { MESSAGE_DEPTH_MAX } from '../limits.ts'
import { scalarName } from './descriptors.ts'
import { escapeBytes, type Lexer } from './lexer.ts'

/** `name = value`. */
export function parseOption(lexer: Lexer): UninterpretedOption {
  const name: { namePart: string; isExtension: boolean }[] = []
  do {
    const isExtension = lexer.accept('(')
    name.push({ namePart: isExtension ? lexer.dottedName() : lexer.identifier(), isExtension })
    if (isExtension) lexer.expect(')')
    if (name.length > MESSAGE_DEPTH_MAX) throw lexer.error('the name of the option has too many parts')
  } while (lexer.accept('.'))
  lexer.expect('=')
  return create(UninterpretedOptionSchema, { name, ...parseValue(lexer) })
}

function parseValue(lexer: Lexer): Partial<Omit<UninterpretedOption, '$typeName' | '$unknown' | 'name'>> {
  if (lexer.kind === 'string') return { stringValue: lexer.bytes() }
  if (lexer.kind === 'identifier') return { identifierValue: lexer.dottedName() }
  if (lexer.text === '{') return { aggregateValue: parseAggregate(lexer) }
  lexer.accept('+')
  if (!/^(\d+|0[xX]\w+)$/.test(lexer.text === '-' ? lexer.peek() : lexer.text))
    return { doubleValue: parseDouble(lexer) }
  const integer = lexer.integer()
  if (integer >= 2n ** 64n || integer < -(2n ** 63n)) return { doubleValue: Number(integer) }
  return integer < 0n ? { negativeIntValue: integer } : { positiveIntValue: integer }
}

/** The tokens between the braces, without comments. */
function parseAggregate(lexer: Lexer): string {
  const parts: string[] = []
  lexer.expect('{')
  for (let depth = 1, previous = ''; ;) {
    if (lexer.kind === 'end') throw lexer.unexpected('"}"')
    const token = lexer.next()
    if (token === '{' && ++depth > MESSAGE_DEPTH_MAX)
      throw lexer.error('the value of the option is nested too deeply')
    if (token === '}' && --depth === 0) return parts.join('').trim()
    parts.push(/^[:,;.\]/]$/.test(token) || /^[-.[/]$/.test(previous) ? token : ` ${token}`)
    previous = token
  }
}

function parseDouble(lexer: Lexer): number {
  const sign = lexer.accept('-') ? -1 : 1
  if (lexer.accept('inf')) return sign * Infinity
  if (lexer.accept('nan')) return Number.NaN
  if (lexer.kind === 'integer') return sign * Number(lexer.integer())
  if (lexer.kind !== 'float') throw lexer.unexpected('a value')
  return sign * Number(lexer.next())
}

export function printDouble(value: number): string {
  return Number.isNaN(value) ? 'nan' : String(value).replace('Infinity', 'inf')
}

/** The text in which a descriptor holds the default. `type` is undefined for an enum. */
export function parseDefault(lexer: Lexer, type: Type | undefined): string {
  if (type === undefined) return lexer.identifier()
  if (type === Type.STRING) return lexer.bytes().toString()
  if (type === Type.BYTES) return escapeBytes(lexer.bytes())
  if (type === Type.DOUBLE || type === Type.FLOAT) return printDouble(parseDouble(lexer))
  if (type === Type.BOOL) {
    if (lexer.text !== 'true' && lexer.text !== 'false') throw lexer.unexpected('true or false')
    return lexer.next()
  }
  const name = scalarName(type)
  const integer = lexer.integer()
  const truncate = /^(uint|fixed)/.test(name) ? BigInt.asUintN : BigInt.asIntN
  if (truncate(name.endsWith('64') ? 64 : 32, integer) !== integer)
    throw lexer.error(`the default does not fit in ${name}`)
  return String(integer)
}
