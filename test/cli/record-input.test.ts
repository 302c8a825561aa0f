/** What `sluice produce` makes of files as people save them, however they are cut into chunks. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { codecsOf } from '../../src/cli/records/field-codec.ts'
import { RecordInput } from '../../src/cli/records/record-input.ts'
import { jsonObjectsOf, piecesOf } from '../../src/cli/records/split.ts'
import { streamOf } from './simulated-terminal.ts'

async function read(chunks, flags = {}) {
  const warnings: string[] = []
  const all = {
    file: 'a.txt',
    input: 'lines',
    inputEncoding: 'auto',
    keyEncoding: 'raw',
    valueEncoding: 'raw',
    ...flags,
  }
  const input = new RecordInput(all, await codecsOf(all), 'orders', (warning) => warnings.push(warning))
  const records = await Array.fromAsync(input.read(streamOf(...[chunks].flat())))
  return { records, warnings, texts: records.map(({ key, value }) => `${key}=${value}`) }
}

const TEXT = 'ada:für 5 €\nbob:two\n'
const utf16 = (text) => Buffer.from(text, 'utf16le')
const bytewise = (bytes) => [...bytes].map((byte) => Buffer.of(byte))
const latin1 = (text) => Buffer.from(text, 'latin1')

it.each([
  ['a byte order mark', `\ufeff${TEXT}`],
  ['a byte order mark in three chunks', bytewise(Buffer.from(`\ufeff${TEXT}`))],
  ['UTF-16LE with CRLF', bytewise(utf16(`\ufeff${TEXT.replaceAll('\n', '\r\n')}`))],
  ['UTF-16BE', utf16(`\ufeff${TEXT}`).swap16()],
  ['UTF-16 in a pipe', utf16(`\ufeff${TEXT}`), { file: '-' }],
  ['CR', TEXT.replaceAll('\n', '\r')],
  ['blank lines', `\n${TEXT} \n\n`],
  ['no final line break', TEXT.trim()],
  ['a named encoding', latin1('ada:f\xfcr 5 \x80\nbob:two\n'), { inputEncoding: 'windows-1252' }],
  ['a skipped header', `key and value\n${TEXT}`, { skip: 1 }],
])('reads %s', async (_, chunks, flags = {}) => {
  expect(await read(chunks, { keySeparator: Buffer.from(':'), ...flags })).toMatchObject({
    texts: ['ada=für 5 €', 'bob=two'],
    warnings: [],
  })
})

it.each([
  ['not text in UTF-8', utf16(TEXT)],
  ['not text in UTF-8', utf16(TEXT).swap16(), { keySeparator: Buffer.from(':') }],
  ['not text in UTF-8', latin1('\xff\xfe\0\0a\0\0\0')],
  ['not text in UTF-8', latin1('f\xfcr'), { file: '-' }],
  [
    '--input-encoding utf-16le for text',
    latin1('\xff\xfe\x80\x81|'),
    { file: '-', delimiter: Buffer.from('|') },
  ],
  ['the header has NUL bytes', utf16('a,b\n1,2\n'), { input: 'csv' }],
  ['not valid utf-16le', utf16(`\ufeff${TEXT}`).subarray(0, -1)],
  ['not valid hex', 'abc\n', { valueEncoding: 'hex' }],
  ['not valid base64', 'a b!\n', { valueEncoding: 'base64' }],
  ['unknown field "vaule"', '{"vaule":"a"}', { input: 'json' }],
  ['ends inside a JSON array', '[{"value":"a"},', { input: 'json' }],
  ['expected a JSON object', 'plain text', { input: 'json' }],
  ['surrogate', '{"value":"\\ud800"}', { input: 'json' }],
  ['"timestamp" must be an integer', '{"value":"a","timestamp":"today"}', { input: 'json' }],
  ['"headers" must be a list', '{"value":"a","headers":["a","b"]}', { input: 'json' }],
])('refuses input with the message "%s"', async (message, bytes, flags = {}) => {
  await expect(read(bytes, flags)).rejects.toThrow(message)
})

it.each([
  ['carriage return', Buffer.from('a\rb\r')],
  ['byte order mark', Buffer.from('a\ufeff')],
])('sends a piped line unchanged and warns: %s', async (warning, bytes) => {
  const { records, warnings } = await read(bytes, { file: '-' })
  expect(records.map(({ value }) => value)).toEqual([bytes])
  expect(warnings).toEqual([expect.stringContaining(warning)])
})

it('changes no byte of a whole file or of binary lines', async () => {
  const bytes = latin1('\xff\xfea\0\r\n\xef\xbb\xbf\r')
  const valuesOf = async (flags) => (await read(bytes, flags)).records.map(({ value }) => value)
  expect(await valuesOf({ input: 'whole' })).toEqual([bytes])
  expect(await valuesOf({ inputEncoding: 'binary' })).toEqual([bytes.subarray(0, 5), bytes.subarray(6)])
})

it.each([
  ['efbbbf0102', 'a.bin'],
  ['efbbbf0102', '-'],
  ['fffe4142', 'a.bin'],
])('keeps or refuses a delimited record %s in %s', async (hex, file) => {
  const bytes = Buffer.from(`${hex}00`, 'hex')
  const flags = { file, delimiter: Buffer.of(0) }
  await expect(read(bytes, flags)).rejects.toThrow('starts like a byte order mark')
  const { records } = await read(bytes, { ...flags, inputEncoding: 'binary' })
  expect(records.map(({ value }) => value.toString('hex'))).toEqual([hex])
})

it('warns of an empty line in a file, or skips it', async () => {
  expect(await read('a\n\n')).toMatchObject({
    texts: ['null=a', 'null='],
    warnings: [expect.stringContaining('line 2 is empty')],
  })
  expect(await read('a\n\n', { skipEmpty: true })).toMatchObject({ texts: ['null=a'], warnings: [] })
})

it('sends a JSON value as text without rounding its numbers', async () => {
  const { texts } = await read('{"key": 1, "value": {"id": 9007199254740993}}', { input: 'json' })
  expect(texts).toEqual(['1={"id":9007199254740993}'])
})

function chunked(text, size) {
  const bytes = Buffer.from(text)
  return streamOf(
    ...Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
      bytes.subarray(at * size, (at + 1) * size),
    ),
  )
}

it('finds the same pieces in chunks of any size', async () => {
  const letters = (minLength, maxLength) =>
    fc.string({ unit: fc.constantFrom('a', 'b'), minLength, maxLength })
  const size = fc.integer({ min: 1, max: 9 })
  await fc.assert(
    fc.asyncProperty(letters(0, 30), letters(1, 3), size, async (text, delimiter, sizeBytes) => {
      const expected = text.split(delimiter)
      if (expected.at(-1) === '') expected.pop()
      expect(
        await Array.fromAsync(piecesOf(chunked(text, sizeBytes), Buffer.from(delimiter)), String),
      ).toEqual(expected)
    }),
  )
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.record({ value: fc.jsonValue({ maxDepth: 2 }) }), { maxLength: 3 }),
      size,
      async (list, sizeBytes) => {
        const objects = await Array.fromAsync(
          jsonObjectsOf(chunked(JSON.stringify(list, null, 1), sizeBytes)),
          String,
        )
        expect(JSON.stringify(objects.map((text) => JSON.parse(text)))).toBe(JSON.stringify(list))
      },
    ),
  )
})
