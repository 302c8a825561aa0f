import fc from 'fast-check'
import { expect, it } from 'vitest'
import { Decimal, Timestamp } from '../../src/serde/index.ts'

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

it('keeps any decimal through bytes and text', () => {
  fc.assert(
    fc.property(fc.bigInt(), fc.nat(40), (unscaled, scale) => {
      const decimal = new Decimal(unscaled, scale)
      expect(Decimal.fromBytes(decimal.toBytes(), scale)).toEqual(decimal)
      expect(Decimal.from(String(decimal))).toEqual(decimal)
    }),
  )
})

it('keeps any 64-bit count of nanoseconds through text', () => {
  fc.assert(
    fc.property(fc.bigInt(-(2n ** 63n), 2n ** 63n), (nanos) => {
      expect(Timestamp.from(String(new Timestamp(nanos))).epochNanos).toBe(nanos)
    }),
  )
  expect(String(Timestamp.from('2026-01-02T03:04:05.000001+01:00'))).toBe('2026-01-02T02:04:05.000001Z')
})

it.each(['2026-02-30T00:00:00Z', '2026-01-02T03:04:05', '01/02/2026'])('refuses the timestamp %s', (text) =>
  expect(() => Timestamp.from(text)).toThrow('is not a timestamp'),
)
