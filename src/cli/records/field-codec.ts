/** Converts keys and values between the text that users read and write, and the bytes of a record. */
import { type Command, Option } from 'commander'

/** Text is held in a Buffer, so that the `raw` codec passes any bytes through. Nulls never reach a codec. */
export interface FieldCodec {
  /** If set, JSON output marks the field with this encoding, and JSON input reverses it without a flag. */
  readonly encoding?: BinaryEncoding
  toBytes(text: Buffer, topic: string): Buffer | Promise<Buffer>
  toText(bytes: Buffer, topic: string): Buffer | Promise<Buffer>
}

export interface RecordCodecs {
  readonly key: FieldCodec
  readonly value: FieldCodec
}

export type BinaryEncoding = 'hex' | 'base64'

export interface CodecFlags {
  readonly keyEncoding: 'raw' | BinaryEncoding
  readonly valueEncoding: 'raw' | BinaryEncoding
}

/** Buffer.from skips or stops at what it cannot decode, so compare with the text that the result encodes to. */
export function decodeBinary(text: string, encoding: BinaryEncoding): Buffer {
  const bytes = Buffer.from(text, encoding)
  const isValid =
    encoding === 'hex'
      ? bytes.toString('hex') === text.toLowerCase()
      : bytes.toString('base64url') === text.replace(/==?$/, '').replaceAll('+', '-').replaceAll('/', '_')
  if (!isValid) throw new Error(`not valid ${encoding}: ${text.slice(0, 60)}`)
  return bytes
}

function builtInCodec(encoding: 'raw' | BinaryEncoding): FieldCodec {
  if (encoding === 'raw') return { toBytes: (text) => text, toText: (bytes) => bytes }
  return {
    encoding,
    toBytes: (text) => decodeBinary(text.toString(), encoding),
    toText: (bytes) => Buffer.from(bytes.toString(encoding)),
  }
}

export function codecsOf(flags: CodecFlags): RecordCodecs {
  return { key: builtInCodec(flags.keyEncoding), value: builtInCodec(flags.valueEncoding) }
}

export function withCodecFlags(command: Command): Command {
  for (const field of ['key', 'value'])
    command.addOption(
      new Option(`--${field}-encoding <name>`, `how ${field}s are written as text`)
        .choices(['raw', 'hex', 'base64'])
        .default('raw'),
    )
  return command
}
