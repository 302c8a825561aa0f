/** `sluice produce --input csv`. */
import { describe, expect, it } from 'vitest'
import { cellJson } from '../../src/cli/records/csv-cells.ts'
import { RecordInput } from '../../src/cli/records/record-input.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { sluiceIn, streamOf } from './simulated-terminal.ts'

const RAW = { toBytes: (text) => text }

function inputOf(flags = {}, warnings: string[] = []) {
  const all = { file: 'f.csv', input: 'csv', inputEncoding: 'auto', ...flags }
  return new RecordInput(all, { key: RAW, value: RAW }, 't', (warning) => warnings.push(warning))
}

async function read(chunks: (string | Buffer)[], flags = {}) {
  const input = inputOf(flags)
  const values: object[] = []
  try {
    for await (const { value } of input.read(streamOf(...chunks))) values.push(JSON.parse(String(value)))
    return { values }
  } catch (error) {
    return { values, error: `${input.position}: ${error.message}` }
  }
}

const PLAIN = 'id,note\n007,"a, ""b""; c\nd"\n12345678901234567890,Zoë\n'
const SEMICOLONS = PLAIN.replace(/^(\w+),/gm, '$1;')
const VALUES = [
  { id: '007', note: 'a, "b"; c\nd' },
  { id: '12345678901234567890', note: 'Zoë' },
]

it.each([
  ['commas', PLAIN],
  ['a byte order mark and CRLF', `\ufeff${PLAIN.replace(/(?<!c)\n/g, '\r\n')}`],
  ['CR, and no final line end', PLAIN.replace(/(?<!c)\n/g, '\r').trimEnd()],
  ['UTF-16 with tabs', Buffer.from(`\ufeff${PLAIN.replace(/^(\w+),/gm, '$1\t')}`, 'utf16le')],
  ['semicolons', SEMICOLONS],
  ['a sep= line', `sep=:\r\n${PLAIN.replace(/^(\w+),/gm, '$1:')}`],
  ['spaces after commas', PLAIN.replace(/^(\w+),/gm, '$1, ')],
  ['blank rows and empty columns', `\n,,\n${PLAIN.replace(/(?<!c)\n/g, ',\n')},,\n\n\x1a`],
  ['a title', `Orders, 2026\n\n${SEMICOLONS}`, { headerRow: 3 }],
  ['Windows-1252', Buffer.from(PLAIN, 'latin1'), { inputEncoding: 'windows-1252' }],
])('reads a file with %s, in chunks of any size', async (_, content, flags = {}) => {
  const bytes = Buffer.from(content)
  expect(await read([bytes], flags)).toEqual({ values: VALUES })
  const singleBytes = Array.from(bytes, (byte) => Buffer.of(byte))
  expect(await read(singleBytes, flags)).toEqual({ values: VALUES })
})

it.each([
  ['"a,b', '1: found no header'],
  ['PK\x03\x04', '1: the input is a workbook'],
  ['a,b;c\n', '1: the header may be separated by "," or ";"'],
  ['a,b,a\n', '1: the header has the column "a" twice'],
  ['Orders\na;b\n1;2\n', '1: the header has one cell, but row 2 has 2'],
  ['a,b\n1,2\n3,4,5\n', '3: cell 3 has no name', 1],
  ['a,b\n1,2\n3', '3: it ends before the column "b"', 1],
  ['a,b\n1,2\n\ufeffa,b\n', '3: it repeats the header', 1],
  ['a,b\n"1\n1",2\n3,"4\n5,6\n', '3: a quote is not closed', 1],
  ['a,b\n1,2\n3,4" nail\n5,6\n', '3: a quote stands inside', 1],
  [Buffer.from(PLAIN, 'latin1'), '3: not valid UTF-8', 1],
])('stops at the row that is wrong in %j', async (content, message, count = 0) => {
  const { values, error } = await read([content])
  expect(error).toContain(message)
  expect(values).toHaveLength(count)
})

it.each(['', '\n', '\ufeff'])('finds no records in the empty file %j', async (content) => {
  expect(await read([content])).toEqual({ values: [] })
})

it.each([
  ['item,weight\n,kg\nnail,2\n', ['row 2 looks like a row of units']],
  ['item,weight\nnail,2\nbolt,3\nTotal,5\n', ['row 4 looks like a row of totals']],
  ['item,weight\nnail,\ntotal recall,3\nbolt,n/a\n', []],
])('names a row of %j that may be no data, and drops none', async (content, expected) => {
  const warnings: string[] = []
  const records = await Array.fromAsync(inputOf({}, warnings).read(streamOf(content)))
  expect(records).toHaveLength(content.trim().split('\n').length - 1)
  expect(warnings).toEqual(expected.map((text) => expect.stringContaining(text)))
})

it('yields rows before the input ends, and bounds a row', async () => {
  async function* endless() {
    yield Buffer.from('a,b\n1,\ufffd\n2,"')
    for (;;) yield Buffer.alloc(2 ** 20, 'x')
  }
  const records = inputOf().read(endless())
  expect(String((await records.next()).value.value)).toBe('{"a":"1","b":"\ufffd"}')
  await expect(records.next()).rejects.toThrow('longer than the limit')
})

it('sends keys, warns of rounded numbers, and resumes where it says', async () => {
  await using world = await startSimulation({ topics: ['orders'] })
  const produce = (flags: string, text: string) =>
    sluiceIn(world, `produce orders --input csv --key-column id${flags}`, streamOf(text))
  expect((await produce('', 'id,card\n1,4.11111E+15\n\n2\n3,c\n')).errors).toBe(
    'Warning: row 2 has a number in column "card" that a spreadsheet may have rounded. It is sent as it is.\n' +
      'sluice: row 4: it ends before the column "card"\n1 record sent. To resume at row 4, use --skip 3.\n',
  )
  await produce(' --skip 3', 'id,card\n1,a\n\n2,b\n,c\n')
  expect((await sluiceIn(world, 'consume orders -f %K:%k%v\\n')).output).toBe(
    '1:1{"id":"1","card":"4.11111E+15"}\n1:2{"id":"2","card":"b"}\n-1:{"id":"","card":"c"}\n',
  )
})

it.each([
  ['ID,card\n1,a\n', '1\n'],
  ['ID,id\n1,2\n', '2\n'],
  ['ID,Id\n1,2\n', ''],
])('finds the key column id in %j, unless that is ambiguous', async (text, keys) => {
  await using world = await startSimulation({ topics: ['orders'] })
  await sluiceIn(world, 'produce orders --input csv --key-column id', streamOf(text))
  expect((await sluiceIn(world, 'consume orders -f %k\\n')).output).toBe(keys)
})

describe('typed cells', () => {
  const convert = (cell: string, kind: string, style = {}) =>
    cellJson(cell, { kind, isNullable: false }, style)

  it.each([
    [' +007 ', 'integer', '7'],
    ['0', 'integer', '0'],
    ['1.2345E+03', 'decimal', '1.2345E+03'],
    ['-,50', 'decimal', '-0.50'],
    ['1.234', 'decimal', '1.234', { isCommaSeparated: true }],
    ['1.234', 'decimal', '1234', { decimalMark: ',' }],
    ['-1,234,567.80', 'decimal', '-1234567.80', { decimalMark: '.' }],
    ['1,5E+15', 'float', '1.5E+15'],
    ['FALSE', 'boolean', 'false'],
    [' ', 'integer', undefined],
  ])('reads %j as %s', (cell, kind, json, style = {}) => expect(convert(cell, kind, style)).toBe(json))

  it.each([
    ['1.234', 'decimal', '--decimal-mark'],
    ['1,234', 'integer', '--decimal-mark', { isCommaSeparated: true }],
    ['12.5', 'decimal', 'decimal mark ","', { decimalMark: ',' }],
    ['1.23457E+15', 'integer', 'rounded'],
    ['$5', 'decimal', 'expected a number'],
    ['-', 'float', 'expected a number'],
    ['maybe', 'boolean', 'expected true'],
    ['[],"admin":true', 'json', 'expected JSON'],
  ])('refuses %j as %s', (cell, kind, message, style = {}) =>
    expect(() => convert(cell, kind, style)).toThrow(message),
  )
})
