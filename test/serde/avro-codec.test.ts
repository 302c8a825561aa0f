/** What the Avro codec accepts and refuses, type by type. */
import { describe, expect, it } from 'vitest'
import { Decimal, SerdeError, Timestamp } from '../../src/serde/index.ts'
import { avro, field, jsonSchema, record, times } from './support.ts'

const decimal = (precision, scale) => ({ type: 'bytes', logicalType: 'decimal', precision, scale })
const timestamp = (unit) => ({ type: 'long', logicalType: `timestamp-${unit}` })
const fixed = (size, more = {}) => ({ ...more, type: 'fixed', name: 'F', size })
const enumOf = (symbols, more = {}) => ({ type: 'enum', name: 'E', symbols, ...more })
const array = (items) => ({ type: 'array', items })
const map = (values) => ({ type: 'map', values })
const codecOf = (type) => avro(JSON.stringify(type)).codec()
const roundTrip = (type, value) => codecOf(type).decode(codecOf(type).encode(value))

class Order {
  get total() {
    return 3
  }
}

describe('encoding', () => {
  it.each([
    ['null', null, null],
    ['boolean', false, false],
    ['int', -(2 ** 31), -(2 ** 31)],
    ['int', 2 ** 31 - 1, 2 ** 31 - 1],
    ['float', 0.5, 0.5],
    ['long', 2n ** 63n - 1n, 2n ** 63n - 1n],
    [fixed(2), new Uint8Array([9, 1, 2]).subarray(1), Buffer.of(1, 2)],
    [fixed(0), Buffer.of(), Buffer.of()],
    [decimal(3, 2), '9.99', Decimal.from('9.99')],
    [decimal(2, 2), -0.5, Decimal.from('-0.50')],
    [decimal(1, undefined), 7n, Decimal.from('7')],
    [fixed(500, decimal(3, 0)), '-1', Decimal.from('-1')],
    [timestamp('millis'), 5, new Timestamp(5_000_000n)],
    [timestamp('micros'), 5n, new Timestamp(5000n)],
    [record('R', { total: 'int' }), new Order(), { total: 3 }],
    [record('R', { toString: field('int', { default: 1 }) }), { extra: 2 }, { toString: 1 }],
    [['null', 'boolean'], true, true],
    [['null', array('int')], [1], [1]],
    [['string', map('int')], { a: 1 }, { a: 1 }],
    [['long', 'double'], 1, 1],
    [['long', 'double'], 1n, 1n],
    [['null', decimal(3, 1)], '1.5', Decimal.from('1.5')],
    [['null', decimal(3, 1)], 2n, Decimal.from('2.0')],
    [['null', timestamp('millis')], new Date(1), new Timestamp(1_000_000n)],
    [['null', timestamp('millis')], '1970-01-01T00:00:00.001Z', new Timestamp(1_000_000n)],
    [['null', 'int', 'double'], null, null],
    [[record('a.A', {}), record('a.B', {})], { B: {} }, { 'a.B': {} }],
  ])('takes a value of %j: case %#', (type, given, decoded) => {
    expect(roundTrip(type, given)).toStrictEqual(decoded)
  })

  it.each([
    ['a precision of 0', decimal(0, 0)],
    ['a negative scale', decimal(2, -1)],
    ['a scale above the precision', decimal(2, 3)],
    ['a scale above 1,000', decimal(2000, 1001)],
    ['a fractional precision', decimal(2.5, 1)],
    ['a precision as text', decimal('2', 1)],
    ['another logical type', { ...decimal(2, 1), logicalType: 'big-decimal' }],
  ])('ignores a decimal with %s', (_, type) => {
    expect(codecOf(type).decode(Buffer.of(1))).toStrictEqual(Buffer.of(1))
  })

  it('ignores a logical type on the wrong type, or on too many bytes', () => {
    expect(roundTrip({ ...decimal(2, 1), type: 'string' }, 'a')).toBe('a')
    expect(roundTrip({ ...timestamp('millis'), type: 'int' }, 1)).toBe(1)
    expect(roundTrip(fixed(501, decimal(3, 0)), Buffer.alloc(501))).toStrictEqual(Buffer.alloc(501))
  })

  it.each([
    ['null', undefined, 'expected null, but found undefined'],
    ['boolean', 0, 'expected a boolean, but found a number'],
    ['string', null, 'expected a string, but found null'],
    ['int', 2 ** 31, 'expected a 32-bit integer, but found a number'],
    ['int', 1n, 'expected a 32-bit integer, but found a bigint'],
    ['double', '1', 'expected a number, but found a string'],
    ['long', -(2n ** 63n) - 1n, 'the value does not fit in 64 bits'],
    ['bytes', 'a', 'expected a Buffer, but found a string'],
    [fixed(2), Buffer.of(1), 'expected 2 bytes, but found 1'],
    [fixed(1, decimal(3, 0)), 128, '128 does not fit in 1 bytes'],
    [decimal(3, 0), true, 'expected a Decimal, or a string or number, but found a boolean'],
    [timestamp('millis'), {}, 'expected a Timestamp, a Date or an ISO 8601 string, but found an object'],
    [timestamp('millis'), new Date(Number.NaN), 'the Date is invalid'],
    [enumOf(['A', 'B']), 'C', 'expected one of the symbols A, B, but found "C"'],
    [array('int'), {}, 'expected an array, but found an object'],
    [map('int'), [], 'expected an object, but found an array'],
    [map('int'), JSON.parse('{"__proto__":1}'), 'the map key __proto__ is not supported'],
    [record('R', {}), new Decimal(1n), 'expected an object for R, but found a Decimal'],
    [record('R', {}), new Timestamp(1n), 'expected an object for R, but found a Timestamp'],
    [['int', 'string'], null, 'expected one of int, string, but found null'],
    [['null', map('int')], new Map(), 'expected one of null, map, but found a Map'],
    [
      ['int', 'double'],
      { int: 1, double: 1 },
      'expected an object whose only key names one of int, double, but found an object',
    ],
    [
      [record('a.A', {}), record('b.A', {})],
      { A: {} },
      'expected an object whose only key names one of a.A, b.A, but found an object',
    ],
  ])('refuses a value of %j: case %#', (type, value, reason) => {
    expect(() => codecOf(type).encode(value)).toThrow(
      new SerdeError(`Cannot encode the value as Avro: ${reason}`),
    )
  })

  it('says where a value is wrong, and quotes odd keys', () => {
    const codec = codecOf(record('R', { by: map(array('int')) }))
    expect(() => codec.encode({ by: { 'a b': [1, null] } })).toThrow('as Avro at by["a b"][1]: expected')
  })
})

describe("Avro's JSON encoding", () => {
  it.each([
    ['null', null, 'null'],
    ['boolean', true, 'true'],
    ['int', -(2 ** 31), '-2147483648'],
    ['float', Number.NaN, '"NaN"'],
    ['double', Number.POSITIVE_INFINITY, '"Infinity"'],
    [array(['null', 'int']), [1, null], '[{"int":1},null]'],
    [map('long'), { a: 1n, b: 2n }, '{"a":1,"b":2}'],
  ])('converts %j', (type, value, text) => {
    expect(codecOf(type).toJson(value)).toBe(text)
    expect(codecOf(type).fromJson(text)).toStrictEqual(value)
  })

  it('fills in defaults, whose unions do not name their branch', () => {
    const inner = record('I', { n: ['null', 'int'] })
    const type = record('R', {
      a: field(['null', inner], { default: { n: 1, ignored: 2 } }),
      b: ['null', 'I'],
    })
    expect(codecOf(type).fromJson('{"b":{"I":{"n":{"int":2}}}}')).toEqual({ a: { n: 1 }, b: { n: 2 } })
  })

  it('reads a large document', () => {
    const text = JSON.stringify(Array(1_100_000).fill(0))
    expect(codecOf(array('int')).fromJson(text)).toHaveLength(1_100_000)
  })

  it.each([
    ['null', '0', 'expected a value of type null'],
    ['boolean', '"true"', 'expected a value of type boolean'],
    ['int', '2147483648', 'expected a value of type int'],
    ['int', '1.0', 'expected a value of type int'],
    ['int', '"1"', 'expected a value of type int'],
    ['long', '9223372036854775808', 'expected a value of type long'],
    ['double', '"1"', 'expected a value of type double'],
    ['bytes', '"Ā"', 'expected a string of characters from U+0000 to U+00FF'],
    ['bytes', '1', 'expected a string of characters from U+0000 to U+00FF'],
    [fixed(2), '"a"', 'expected a string of 2 characters from U+0000 to U+00FF'],
    [enumOf(['A', 'B']), '"C"', 'expected one of the symbols A, B, but found "C"'],
    [array('int'), '{}', 'expected a value of type array'],
    [map('int'), '[]', 'expected a value of type map'],
    [record('R', {}), '[]', 'expected a value of type R'],
    [record('R', {}), '{"a":1}', 'R has no field "a"'],
    [record('R', { constructor: 'int' }), '{}', 'the field constructor is missing and has no default'],
    ...['1', '{"int":1,"null":null}', '{"long":1}'].map((text) => [
      ['null', 'int'],
      text,
      'expected a union value that names one of null, int, such as {"int": …}',
    ]),
    [['int'], 'null', 'expected a union value that names one of int, such as {"int": …}'],
  ])('refuses as %j the text %s', (type, text, reason) => {
    expect(() => codecOf(type).fromJson(text)).toThrow(
      new SerdeError(`Cannot read Avro's JSON encoding: ${reason}`),
    )
  })

  it('says where the text is wrong', () => {
    expect(() => codecOf(record('R', { a: map(array('int')) })).fromJson('{"a":{"b":[1,"x"]}}')).toThrow(
      'at a.b[1]:',
    )
  })
})

describe('decoding', () => {
  const decode = (type, hex) => codecOf(type).decode(Buffer.from(hex, 'hex'))

  it('reads blocks with a size, several blocks, and ignores what follows the value', () => {
    expect(decode(array('int'), '0304020402060099')).toEqual([1, 2, 3])
    expect(decode(map('boolean'), '010602610100')).toEqual({ a: true })
    expect(decode(map('null'), `0212${Buffer.from('__proto_x').toString('hex')}00`)).toEqual({
      __proto_x: null,
    })
  })

  it('keeps a field named __proto__ as data', () => {
    const value = decode({ type: 'record', name: 'R', fields: [{ name: '__proto__', type: 'int' }] }, '02')
    expect(Object.getOwnPropertyDescriptors(value)).toEqual(
      Object.getOwnPropertyDescriptors(JSON.parse('{"__proto__":1}')),
    )
  })

  it.each([
    ['int', '8080808010', 'an int does not fit in 32 bits'],
    ['long', `${'80'.repeat(10)}00`, 'a number is longer than 10 bytes'],
    ['boolean', '', 'the payload is truncated'],
    ['float', '000000', 'the payload is truncated'],
    [fixed(2), '00', 'the payload is truncated'],
    [['null', 'int'], '01', 'a union has no branch -1'],
    [
      map('null'),
      `0212${Buffer.from('__proto__').toString('hex')}00`,
      'the map key __proto__ is not supported',
    ],
  ])('refuses as %j the payload %s', (type, hex, reason) => {
    expect(() => decode(type, hex)).toThrow(new SerdeError(`Cannot decode the Avro payload: ${reason}`))
  })
})

describe('resolution', () => {
  const resolve = (writer, value, reader) =>
    avro(JSON.stringify(reader)).resolver(avro(JSON.stringify(writer)))(codecOf(writer).encode(value))

  it.each([
    ['int', 1, 'long', 1n],
    ['long', 2n, 'double', 2],
    ['float', 0.5, 'double', 0.5],
    ['string', 'é', 'bytes', Buffer.from('é')],
    ['bytes', Buffer.from('é'), 'string', 'é'],
    [map('int'), { a: 1 }, map('long'), { a: 1n }],
    ['int', 1, ['double', 'int'], { int: 1 }],
    ['int', 1, ['string', 'float', 'double'], { float: 1 }],
    ['null', null, ['null', 'int', 'double'], null],
    [['null', 'int'], 1, 'long', 1n],
    [timestamp('micros'), 1n, timestamp('millis'), new Timestamp(1000n)],
    [timestamp('micros'), 1n, 'long', 1n],
    ['int', 1, timestamp('millis'), new Timestamp(1_000_000n)],
    ['bytes', Buffer.of(5), decimal(3, 1), Decimal.from('0.5')],
    [record('a.R', { n: 'int' }), { n: 1 }, record('b.R', { n: 'int' }), { n: 1 }],
  ])('reads %j: case %#', (writer, value, reader, expected) => {
    expect(resolve(writer, value, reader)).toStrictEqual(expected)
  })

  it.each([
    ['long', 1n, 'int', ": the reader's int cannot read the writer's long"],
    [record('A', {}), {}, record('B', {}), ": the reader's B cannot read the writer's A"],
    ['boolean', true, ['null', 'int'], ": the reader's union has no branch for the writer's boolean"],
    [enumOf(['A', 'B']), 'B', enumOf(['A']), ": the reader's enum has neither the symbol B nor a default"],
    [fixed(1), Buffer.of(1), fixed(2), ': expected 2 bytes, but found 1'],
    [
      array(['null', 'int']),
      [1, null],
      array('int'),
      " at [1]: the reader's int cannot read the writer's null",
    ],
  ])('refuses %j: case %#', (writer, value, reader, reason) => {
    expect(() => resolve(writer, value, reader)).toThrow(
      new SerdeError(`Cannot decode the Avro payload${reason}`),
    )
  })

  it('refuses a writer of another format', () => {
    expect(() => avro('"int"').resolver(jsonSchema({}))).toThrow(
      'An Avro schema cannot read data of type JSON',
    )
  })

  it('gives every record its own copy of a default', () => {
    const reader = avro(
      record('R', { raw: field('bytes', { default: 'a' }), tags: field(array('int'), { default: [] }) }),
    )
    const [first, second] = times(2, () => reader.resolver(avro(record('R', {})))(Buffer.of()))
    first.raw.fill(0)
    first.tags.push(1)
    expect(second).toEqual({ raw: Buffer.from('a'), tags: [] })
  })
})
