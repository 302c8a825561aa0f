import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { Decimal, isFramed, loadParser, readFrame, Timestamp, writeFrame } from '../../src/serde/index.ts'

it.each([
  ['-0.050', '-0.050'],
  ['1e3', '1000'],
  ['+.5E-2', '0.005'],
  [1e21, '1000000000000000000000'],
])('reads the decimal %s', (given, printed) => expect(String(Decimal.from(given))).toBe(printed))

it.each(['', '.', '1,5', 'NaN', '1e999999999'])('refuses the decimal %j', (text) =>
  expect(() => Decimal.from(text)).toThrow(/decimal/),
)

it("writes the shortest two's complement, as Java does", () => {
  const hex = [0n, 127n, 128n, -128n, -129n].map((unscaled) =>
    new Decimal(unscaled).toBytes().toString('hex'),
  )
  expect(hex).toEqual(['00', '7f', '0080', '80', 'ff7f'])
})

it('keeps any decimal through bytes and text', async () => {
  await fc.assert(
    fc.property(fc.bigInt(), fc.nat(40), (unscaled, scale) => {
      const decimal = new Decimal(unscaled, scale)
      expect(Decimal.fromBytes(decimal.toBytes(), scale)).toEqual(decimal)
      expect(Decimal.from(String(decimal))).toEqual(decimal)
    }),
  )
})

it('keeps any 64-bit count of nanoseconds through text', async () => {
  await fc.assert(
    fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n), (nanos) => {
      expect(Timestamp.from(String(new Timestamp(nanos))).epochNanos).toBe(nanos)
    }),
  )
  expect(String(Timestamp.from('2026-01-02T03:04:05.000001+01:00'))).toBe('2026-01-02T02:04:05.000001Z')
})

it.each(['2026-02-30T00:00:00Z', '2026-01-02T03:04:05', '01/02/2026'])('refuses the timestamp %s', (text) =>
  expect(() => Timestamp.from(text)).toThrow('is not a timestamp'),
)

it('rescales and compares decimals without rounding', () => {
  const price = Decimal.from('-12.50')
  expect([price.precision, price.toNumber(), JSON.stringify(price)]).toEqual([4, -12.5, '"-12.50"'])
  expect([1, 2, 3].map((scale) => String(price.withScale(scale)))).toEqual(['-12.5', '-12.50', '-12.500'])
  expect(() => price.withScale(0)).toThrow('-12.50 has more than 0 decimal places')
  expect(['-13', '-12.5', '-12.49'].map((other) => price.compare(Decimal.from(other)))).toEqual([1, 0, -1])
  expect([new Decimal(0n, 2), new Decimal(7n), new Decimal(7n, -1)].map(String)).toEqual(['0.00', '7', '70'])
  expect([new Decimal(0n).precision, Decimal.from(price)]).toEqual([1, price])
})

it('pads a decimal to a size with its sign', () => {
  expect([-1n, 1n].map((unscaled) => new Decimal(unscaled).toBytes(2).toString('hex'))).toEqual([
    'ffff',
    '0001',
  ])
  expect(new Decimal(127n).toBytes(1)).toEqual(Buffer.of(127))
})

it('rounds a timestamp before 1970 down, and prints one beyond the years of a Date', () => {
  const before = new Timestamp(-1n)
  expect([before.seconds, before.nanos, before.toDate().getTime()]).toEqual([-1n, 999_999_999, -1])
  expect(JSON.stringify(Timestamp.from('+012026-01-02 03:04:05.1-01:30'))).toBe(
    '"+012026-01-02T04:34:05.100Z"',
  )
  expect(String(new Timestamp(10n ** 30n))).toBe(`${10n ** 30n} ns`)
  expect(() => Timestamp.from('2026-01-02T25:00:00Z')).toThrow('is not a timestamp')
})

it('recognizes the frames of ids and guids by their first byte and length', () => {
  const framed = (first, length) => isFramed(Buffer.concat([Buffer.of(first), Buffer.alloc(length - 1)]))
  expect([framed(0, 5), framed(1, 17)]).toEqual([true, true])
  expect([framed(0, 4), framed(1, 16), framed(2, 17)]).toEqual([false, false, false])
  const bytes = writeFrame(258, Uint8Array.of(7))
  expect([bytes.toString('hex'), readFrame(bytes)]).toEqual([
    '000000010207',
    { id: 258, payload: Buffer.of(7) },
  ])
  expect(readFrame(Buffer.from('0100112233445566778899aabbccddeeff07', 'hex'))).toEqual({
    id: '00112233-4455-6677-8899-aabbccddeeff',
    payload: Buffer.of(7),
  })
})

it('refuses an unknown schema type', async () => {
  await expect(loadParser('XML')).rejects.toThrow(
    'Unknown schema type "XML": use one of AVRO, JSON, PROTOBUF',
  )
})
