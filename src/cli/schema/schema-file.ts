/** Reads a schema from a file, as editors and shells save it. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { utf8Of } from '../../formats/bytes.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { SCHEMA_BYTES_MAX } from '../../serde/limits.ts'
import type { NewSchema } from '../../serde/registry/types.ts'
import type { SchemaReference, SchemaType } from '../../serde/schema.ts'
import { blankComments } from '../../serde/schema-text.ts'
import { readSource } from '../context.ts'
import { collectEach, collectText } from '../grammar/repetition.ts'
import { decodedInput, parseInputEncoding } from '../records/text-input.ts'

const TYPES = { avro: 'AVRO', json: 'JSON', protobuf: 'PROTOBUF' } as const

export interface SchemaFileFlags {
  readonly type?: keyof typeof TYPES
  readonly reference?: readonly SchemaReference[]
  readonly protoPath?: readonly string[]
  readonly inputEncoding: string
}

export function inputEncodingOption(): Option {
  return new Option('--input-encoding <name>', 'encoding of the file')
    .argParser(parseInputEncoding)
    .default('auto')
}

export function withSchemaFileFlags(command: Command): Command {
  return command
    .addOption(
      new Option('--type <format>', 'format of the file; by default, judged by its name and content').choices(
        Object.keys(TYPES),
      ),
    )
    .option(
      '-r, --reference <name=subject:version>',
      'a schema that the file refers to, repeatable',
      collectEach(parseReference),
    )
    .addOption(
      new Option('-I, --proto-path <directory>', "where to find a Protobuf file's imports, repeatable")
        .argParser(collectText)
        .conflicts('reference'),
    )
    .addOption(inputEncodingOption())
}

function parseReference(text: string): SchemaReference {
  const [, name, subject, version] = /^([^=]+)=(.+):(\d{1,10}|latest)$/.exec(text) ?? []
  if (!name || !subject)
    throw new InvalidArgumentError('expected NAME=SUBJECT:VERSION, such as money.proto=money:1.')
  return { name, subject, version: version === 'latest' ? -1 : Number(version) }
}

/** `-` is standard input. */
export async function readText(
  terminal: Terminal,
  path: string,
  encoding: string,
  bytesMax: number,
): Promise<string> {
  const chunks: Buffer[] = []
  let sizeBytes = 0
  for await (const chunk of decodedInput(readSource(terminal, path), encoding)) {
    sizeBytes += chunk.length
    if (sizeBytes > bytesMax) throw new Error(`${path} is larger than ${bytesMax} bytes`)
    chunks.push(chunk)
  }
  const text = utf8Of(Buffer.concat(chunks))
  if (text === null || text.includes('\0'))
    throw new Error(`${path} is not valid UTF-8; name its encoding with --input-encoding`)
  // Some DOS tools end a file with Ctrl-Z.
  return text.endsWith('\x1a') ? text.slice(0, -1) : text
}

export async function readSchema(
  terminal: Terminal,
  path: string,
  flags: SchemaFileFlags,
): Promise<NewSchema> {
  const schema = await readText(terminal, path, flags.inputEncoding, SCHEMA_BYTES_MAX)
  if (schema.trim() === '') throw new Error(`${path} is empty`)
  return {
    schema,
    schemaType: flags.type ? TYPES[flags.type] : detectType(path, blankComments(schema)),
    references: flags.reference,
  }
}

/** Throws where it would be a guess: `{"type": "string"}` is valid in both Avro and JSON Schema. */
export function detectType(path: string, text: string, remedy = '--type avro or --type json'): SchemaType {
  if (/\.avsc$/i.test(path)) return 'AVRO'
  const looksLikeJson = /\.json$/i.test(path) || /^\s*[[{"]/.test(text)
  if (/\.proto$/i.test(path) || !looksLikeJson) return 'PROTOBUF'
  const isAvro = /^\s*[["]|"type"\s*:\s*"(record|enum|fixed)"/.test(text)
  const isJson = /"\$schema"\s*:|"type"\s*:\s*"object"/.test(text) || /\.schema\.json$/i.test(path)
  if (isAvro !== isJson) return isAvro ? 'AVRO' : 'JSON'
  throw new Error(`cannot tell the format of ${path}; add ${remedy}`)
}
