/** Interprets the options of a parsed file, and prints options, both through Protobuf's text format. */

import type { DescMessage, Registry } from '@bufbuild/protobuf'
import { mergeFromText, toText } from '@bufbuild/protobuf/txtpb'
import * as pb from '@bufbuild/protobuf/wkt'
import { messageOf } from '../../common/errors.ts'
import { quote } from '../schema-text.ts'
import { has, invalid, join } from './descriptors.ts'
import { escapeBytes } from './lexer.ts'
import { printDouble } from './option-parser.ts'

export type Options =
  | pb.FileOptions
  | pb.MessageOptions
  | pb.FieldOptions
  | pb.OneofOptions
  | pb.EnumOptions
  | pb.EnumValueOptions
  | pb.ServiceOptions
  | pb.MethodOptions
  | pb.ExtensionRangeOptions

export interface Extensions {
  /** The full name of the extension that `name` means in `scope`. */
  resolve(name: string, scope: string): string | undefined
  registry(): Registry
}

const SCHEMAS = new Map(
  pb.file_google_protobuf_descriptor.messages.map((schema) => [schema.typeName, schema]),
)

function schemaOf(options: Options): DescMessage {
  return SCHEMAS.get(options.$typeName) as DescMessage
}

/**
 * A custom option whose extension is not imported stays uninterpreted, because Confluent's registry accepts it. With
 * `keepsInvalid`, so does an option that cannot be applied.
 */
export function interpretOptions(
  file: pb.FileDescriptorProto,
  extensions: Extensions,
  keepsInvalid = false,
): void {
  for (const [options, scope] of optionsOf(file)) {
    const written = options.uninterpretedOption
    const isCustom = written.some(({ name }) => name.some((part) => part.isExtension))
    const apply = (option: pb.UninterpretedOption): boolean => {
      const entry = textFormatEntry(option, (name) => extensions.resolve(name, scope))
      if (entry === undefined) return false
      try {
        mergeFromText(schemaOf(options), options, entry, isCustom ? { registry: extensions.registry() } : {})
        return true
      } catch (error) {
        if (keepsInvalid) return false
        throw invalid(scope, `cannot apply the option ${quote(entry)}: ${messageOf(error).slice(0, 200)}`)
      }
    }
    options.uninterpretedOption = written.filter((option) => !apply(option))
  }
}

function textFormatEntry(
  option: pb.UninterpretedOption,
  resolve: (name: string) => string | undefined,
): string | undefined {
  const names = option.name.map(({ namePart, isExtension }) => {
    const extension = isExtension ? resolve(namePart) : undefined
    return isExtension ? extension && `[${extension}]` : namePart
  })
  return names.includes(undefined)
    ? undefined
    : `${names.join(' { ')}: ${valueText(option)}${' }'.repeat(names.length - 1)}`
}

function valueText(option: pb.UninterpretedOption): string {
  if (has(option, 'stringValue')) return `"${escapeBytes(option.stringValue)}"`
  if (has(option, 'aggregateValue')) return `{ ${option.aggregateValue} }`
  if (has(option, 'doubleValue')) return printDouble(option.doubleValue)
  return option.identifierValue || String(option.negativeIntValue || option.positiveIntValue)
}

/** Each as `name = value`. The value of a message has several lines. */
export function printOptions(options: Options | undefined, extensions: Extensions): string[] {
  if (!options) return []
  const interpreted = Object.assign(Object.create(Object.getPrototypeOf(options)), options, {
    uninterpretedOption: [],
  })
  const text = toText(
    schemaOf(options),
    interpreted,
    options.$unknown ? { registry: extensions.registry() } : {},
  )
  // An entry starts in the first column, and so does the brace that closes it.
  const entries = text.split(/\n(?![ }])/).filter((entry) => entry !== '')
  return [
    ...entries.map((entry) =>
      entry.replace(/^(?:\[(.*?)\]|(\w+)):? /, (_, extension, name) => `${name ?? `(${extension})`} = `),
    ),
    ...options.uninterpretedOption.map(
      (option) =>
        `${option.name.map(({ namePart, isExtension }) => (isExtension ? `(${namePart})` : namePart)).join('.')} = ${valueText(option)}`,
    ),
  ]
}

function optionsOf(file: pb.FileDescriptorProto): [Options, scope: string][] {
  const found: [Options, string][] = []
  const add = (scope: string, owners: readonly { readonly options?: Options | undefined }[]): void => {
    for (const { options } of owners) if (options) found.push([options, scope])
  }
  const visit = (
    scope: string,
    messages: readonly pb.DescriptorProto[],
    enums: readonly pb.EnumDescriptorProto[],
  ): void => {
    for (const type of enums) add(scope, [type, ...type.value])
    for (const message of messages) {
      const inner = join(scope, message.name)
      add(inner, [
        message,
        ...message.field,
        ...message.oneofDecl,
        ...message.extension,
        ...message.extensionRange,
      ])
      visit(inner, message.nestedType, message.enumType)
    }
  }
  add(file.package, [
    file,
    ...file.extension,
    ...file.service.flatMap((service) => [service, ...service.method]),
  ])
  visit(file.package, file.messageType, file.enumType)
  return found
}
