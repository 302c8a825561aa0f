/** Converts keys and values between the text that users read and write, and the bytes of a record. */
import { type Command, Option } from 'commander'
import { type BinaryEncoding, decodeBinary } from '../../formats/bytes.ts'
import type { FieldCodec, RecordCodecs } from '../../formats/record-json.ts'
import type { RegistryClient } from '../../serde/registry/client.ts'
import type { CliContext } from '../context.ts'
import { type RegistryFlags, registryOf, withRegistryFlags } from '../schema/registry-flags.ts'
import { schemaCodec } from '../schema/schema-codec.ts'

export interface CodecFlags extends RegistryFlags {
  readonly keyEncoding: 'raw' | 'schema' | BinaryEncoding
  readonly valueEncoding: 'raw' | 'schema' | BinaryEncoding
  readonly keySchema?: string
  readonly valueSchema?: string
  readonly keyMessage?: string
  readonly valueMessage?: string
}

function builtInCodec(encoding: 'raw' | BinaryEncoding): FieldCodec {
  if (encoding === 'raw') return { toBytes: (text) => text, toText: (bytes) => bytes }
  return {
    encoding,
    toBytes: (text) => decodeBinary(text.toString(), encoding),
    toText: (bytes) => Buffer.from(bytes.toString(encoding)),
  }
}

export async function codecsOf(flags: CodecFlags, context: CliContext): Promise<RecordCodecs> {
  let registry: RegistryClient | undefined
  const codecOf = async (field: 'key' | 'value'): Promise<FieldCodec> => {
    const encoding = flags[`${field}Encoding`]
    if (encoding !== 'schema' && (flags[`${field}Schema`] ?? flags[`${field}Message`]))
      throw new Error(`--${field}-encoding ${encoding} cannot be combined with a schema or message`)
    if (encoding !== 'schema') return builtInCodec(encoding)
    registry ??= await registryOf(context, flags)
    return schemaCodec(registry, {
      field,
      schema: flags[`${field}Schema`],
      message: flags[`${field}Message`],
    })
  }
  return { key: await codecOf('key'), value: await codecOf('value') }
}

export function withCodecFlags(command: Command): Command {
  for (const field of ['key', 'value'])
    command.addOption(
      new Option(
        `--${field}-encoding <name>`,
        `how ${field}s are written as text; schema is JSON, through the registry`,
      )
        .choices(['raw', 'hex', 'base64', 'schema'])
        .default('raw'),
    )
  return withRegistryFlags(command)
}

/** The flags that select the schema to encode with. */
export function withWriterSchemaFlags(command: Command): Command {
  for (const field of ['key', 'value'])
    for (const [flag, description] of [
      [
        `--${field}-schema <id|subject[:version]>`,
        `encode ${field}s with this schema (default: the latest of TOPIC-${field})`,
      ],
      [`--${field}-message <name>`, `encode ${field}s as this Protobuf message (default: the first)`],
    ] as const)
      command.addOption(new Option(flag, description).implies({ [`${field}Encoding`]: 'schema' }))
  return command
}
