/** The input and output formats of `sluice usage`. */
import { describe, expect, it } from 'vitest'
import { parsePeriod } from '../../src/cli/usage/period.ts'
import { csv } from '../../src/formats/csv.ts'
import { costOf, parsePriceList, unusedLines } from '../../src/formats/price-list.ts'

const HEADER = 'topic,per_gib_in,per_gib_out,per_gib_month'
const PLAIN = `${HEADER}\n*,0.05,0.1,2\n`
const parse = (content: string | Buffer) => parsePriceList(Buffer.from(content))

describe('price files', () => {
  it.each([
    ['a byte order mark and CRLF', `\ufeff${PLAIN.replaceAll('\n', '\r\n')}`],
    ['UTF-16 with tabs', Buffer.from(`\ufeff${PLAIN.replaceAll(',', '\t')}`, 'utf16le')],
    ['semicolons and decimal commas', 'topic;per_gib_in;per_gib_out;per_gib_month\n*;0,05;0,1;2,00'],
    ['a title, comments and empty rows', `Prices 2026,,,\n,,,\n${HEADER},\n# default\n*,0.05,0.1,2,\n,,,\n`],
    ['another order and spelling', 'Per GiB Month, Per GiB Out, Per GiB In\n2, .1, 5E-02'],
  ])('reads %s', (_, content) => {
    expect([...parse(content)]).toEqual([['*', { per_gib_in: 0.05, per_gib_out: 0.1, per_gib_month: 2 }]])
  })

  it.each([
    ['', /no header line/],
    [HEADER, /no prices below/],
    [`${HEADER}\n*,0,05,0,1,2`, /line 2: "1" is in no column/],
    [`${HEADER}\n*,1,2`, /line 2: per_gib_month is ""/],
    [`${HEADER}\n*,$1,2,3`, /line 2: per_gib_in is "\$1"/],
    [`${HEADER}\n*,-1,2,3`, /without a sign/],
    [`${HEADER}\n*,"1,234",2,3`, /ambiguous. Write 1,2340 or 1234/],
    [`${HEADER.replaceAll(',', ';')}\n*;1.234;2;3`, /ambiguous/],
    [`${HEADER}\na*b,1,2,3`, /neither a name nor a prefix/],
    [`${PLAIN}*,1,2,3`, /line 3: the topic \* already has prices/],
    [`a,1,2,3\n${PLAIN}`, /line 1 has prices, but is above the header/],
    [`${HEADER},discount\n*,1,2,3,4`, /unknown column "discount"/],
    [`${HEADER.replace('topic', 'topics')}\norders,1,2,3`, /unknown column "topics"/],
    ['topic,per_gib_in\n*,1', /per_gib_out is missing/],
  ])('refuses %j', (content, message) => expect(() => parse(content)).toThrow(message))

  it('ignores a column of notes, with a warning', () => {
    const warnings = []
    const list = parsePriceList(Buffer.from(`${HEADER},Remarks\n*,0.05,0.1,2,checked in 2026`), (text) =>
      warnings.push(text),
    )
    expect(list).toEqual(parse(PLAIN))
    expect(warnings).toEqual(['the column "remarks" is ignored'])
  })

  it('finds the lines that apply to no topic', () => {
    const list = parse(`${PLAIN}7,1,1,1\nord*,1,1,1\nTotal,2,2,2`)
    expect(unusedLines(list, [{ topic: '007' }, { topic: 'orders' }])).toEqual(['7', 'Total'])
  })

  it('prefers the name, then the longest prefix, and lets no topic go unpriced', () => {
    const list = parse(`${HEADER}\na*,1,0,0\nab,2,0,0\nab*,3,10,100`)
    const cost = (topic: string) =>
      costOf(list, {
        topic,
        principal: null,
        bytesIn: 2 ** 30,
        bytesOut: 2 ** 30,
        storedByteHours: 730 * 2 ** 30,
        remoteByteHours: 0,
      })
    expect(['ax', 'ab', 'abc'].map(cost)).toEqual([1, 2, 113])
    expect(() => cost('b')).toThrow(/no line for the topic "b"/)
  })
})

describe('periods', () => {
  const nowMs = Date.parse('2026-03-15T08:20Z')

  it.each([
    [{}, '2026-03-01T00:00Z', '2026-03-15T09:00Z'],
    [{ from: '2026-01', to: '2026-02-03' }, '2026-01-01T00:00Z', '2026-02-03T00:00Z'],
    [{ from: '2026-03-01T05:30+05:30', to: '2026-03-02 07:00' }, '2026-03-01T00:00Z', '2026-03-02T07:00Z'],
  ])('reads %j', (flags, from, to) => {
    expect(parsePeriod(flags, nowMs)).toEqual({ from: new Date(from), to: new Date(to) })
  })

  it.each([
    [{ from: '01/02/2026' }, /is not a time/],
    [{ from: '2026-02-30' }, /is not a time/],
    [{ from: '2026-03-01T08:30' }, /Try 2026-03-01T08:00Z/],
    [{ from: '2026-03', to: '2026-03' }, /must be before/],
  ])('refuses %j', (flags, message) => expect(() => parsePeriod(flags, nowMs)).toThrow(message))
})

it('writes names to CSV as text, and numbers without an exponent', () => {
  const names = [
    'orders',
    'User:CN=a,O="b"',
    '-1+2',
    '=1+1',
    '007',
    '1e5',
    '2026-03-01',
    'march1',
    'TRUE',
    null,
  ]
  expect(
    csv(
      names.map((name) => ({ name })),
      ['name'],
    ).split('\n'),
  ).toEqual([
    'name',
    '"orders"',
    '"User:CN=a,O=""b"""',
    ...names.slice(2, -1).map((name) => `"'${name}"`),
    '',
    '',
  ])
  expect(csv([{ a: 1e21, b: 0.000001 }], ['a', 'b'])).toBe('a,b\n1000000000000000000000,0.000001\n')
})
