/** Converts keys and values between the text that users read and write, and the bytes of a record. */
import { type Command, Option } from 'commander'
import { type BinaryEncoding, decodeBinary } from '../../formats/bytes.ts'
import type { FieldCodec } from '../../formats/record-json.ts'
import type { RegistryClient } from '../../serde/registry/client.ts'
import type { CliContext } from '../context.ts'
import { warn } from '../output.ts'
import { type RegistryFlags, registryOf, withRegistryFlags } from '../schema/registry-flags.ts'
import { type SchemaEncoding, schemaCodec, type TypedCodec } from '../schema/schema-codec.ts'

export interface CodecFlags extends RegistryFlags {
  readonly keyEncoding: 'raw' | SchemaEncoding | BinaryEncoding
  readonly valueEncoding: 'raw' | SchemaEncoding | BinaryEncoding
  readonly keySchema?: string
  readonly valueSchema?: string
  readonly keyMessage?: string
  readonly valueMessage?: string
}

export type TypedCodecs = Readonly<Record<'key' | 'value', TypedCodec>>

function builtInCodec(encoding: 'raw' | BinaryEncoding): FieldCodec {
  if (encoding === 'raw') return { toBytes: (text) => text, toText: (bytes) => bytes }
  return {
    encoding,
    toBytes: (text) => decodeBinary(text.toString(), encoding),
    toText: (bytes) => Buffer.from(bytes.toString(encoding)),
  }
}

export async function codecsOf(flags: CodecFlags, context: CliContext): Promise<TypedCodecs> {
  let registry: RegistryClient | undefined
  const codecOf = async (field: 'key' | 'value'): Promise<TypedCodec> => {
    const encoding = flags[`${field}Encoding`]
    const schema = flags[`${field}Schema`]
    const message = flags[`${field}Message`]
    if (encoding === 'readable' || encoding === 'schema') {
      registry ??= await registryOf(context, flags, 'local')
      return schemaCodec(registry, { field, encoding, schema, message }, (text) =>
        warn(context.terminal, text),
      )
    }

    if (schema ?? message)
      throw new Error(`--${field}-encoding ${encoding} cannot be combined with a schema or message`)
    return builtInCodec(encoding)
  }
  return { key: await codecOf('key'), value: await codecOf('value') }
}

export function withCodecFlags(command: Command): Command {
  for (const field of ['key', 'value'])
    command.addOption(
      new Option(
        `--${field}-encoding <name>`,
        `how ${field}s are written as text; through the registry, readable is plain JSON and schema the format's own`,
      )
        .choices(['raw', 'hex', 'base64', 'readable', 'schema'])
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
