/** Protobuf. test/interop/serde compares the descriptors of the fixtures with buf's. */
import { describe, expect, it } from 'vitest'
import { Decimal, InvalidSchemaError, SerdeError, Timestamp } from '../../src/serde/index.ts'
import { SOURCE_FILES } from '../../src/serde/protobuf/well-known.ts'
import { BACKWARD, brokenRules, fixture, proto3, protobuf, times } from './support.ts'

describe('parsing', () => {
  it.each(['proto2.proto', 'proto3.proto', 'edition.proto'])(
    'gives %s one text, however it arrives',
    (name) => {
      const parsed = protobuf(fixture(name))
      const forms = [
        parsed.canonical,
        parsed.formatted('serialized'),
        ...['\r\n', '\r'].map((end) => `\uFEFF${fixture(name).replaceAll('\n', end)}`),
      ]
      for (const form of forms) expect(protobuf(form).canonical).toBe(parsed.canonical)
      expect(protobuf(parsed.normalized()).normalized()).toBe(parsed.normalized())
    },
  )

  it('prints without comments, and sorts only when it normalizes', () => {
    const parsed = proto3(
      'package a; /* x */ message M { .a.M b=2; // y\n string a=1 [(unknown.option).x = {k: [1, -2]}]; }',
    )
    const [header, first, second] = [
      'syntax = "proto3";\npackage a;\n\nmessage M {\n',
      'M b = 2;\n',
      '  string a = 1 [(unknown.option).x = { k: [1, -2] }];\n',
    ]
    expect(parsed.canonical).toBe(`${header}  ${first}${second}}\n`)
    expect(parsed.normalized()).toBe(`${header}${second}  .a.${first}}\n`)
  })

  it('knows the well-known files without references', () => {
    const imports = [...SOURCE_FILES.keys()].map((name) => `import "${name}";`).join('')
    const parsed = proto3(
      `${imports} message M { google.type.Money m = 1 [(confluent.field_meta) = { tags: "PII" }]; }`,
    )
    expect(protobuf(parsed.formatted('serialized')).canonical).toContain('tags: "PII"')
    expect(
      parsed
        .codec()
        .encode({ m: { units: 1n } })
        .toString('hex'),
    ).toBe('000a021001')
  })

  it('sees a type only through an import or a public import', () => {
    const files = (kind) => ({
      'c.proto': proto3('message C {}').formatted('serialized'),
      'b.proto': `import ${kind} "c.proto";`,
    })
    expect(proto3('import "b.proto"; message A { C c = 1; }', files('public')).canonical).toContain('C c = 1')
    expect(() => proto3('import "b.proto"; message A { C c = 1; }', files(''))).toThrow(
      '"c.proto", which is not imported',
    )
  })

  it.each([
    ['message M {\n  int32 a = 1\n}', 'line 3, column 1: expected ";"'],
    ['import "../a.proto";', 'Files are never read'],
    ['message M { Missing a = 1; }', 'M.a: unknown type "Missing"'],
    ['message M { int32 a = 0; }', 'from 1 to 536870911'],
    ['message M { int32 a = 19000; }', 'reserved for Protobuf'],
    ['message M { int32 a = 1; int32 b = 1; }', 'both have the number 1'],
    ['message M { reserved 1 to 3; int32 a = 2; }', 'both have the number 2'],
    ['message M { reserved "a"; int32 a = 2; }', 'is reserved'],
    ['message M {} enum M { A = 0; }', 'defined twice'],
    ['message M { required int32 a = 1; }', 'not allowed in proto3'],
    ['message M { int32 a = 1 [default = 1]; }', 'not allowed in proto3'],
    ['message M { map<float, int32> a = 1; }', 'key of a map'],
    ['message M { oneof o { repeated int32 a = 1; } }', 'takes no label'],
    ['enum E { A = 1; }', 'must be 0'],
    ['enum E { A = 0; B = 0; }', 'both have the number 0'],
    ['option java_pakage = "a";', 'cannot apply the option'],
    ['message M {} extend M { int32 a = 1; }', 'not in an extension range'],
    ['option (a) = 1;'.repeat(101), 'more than 100 options'],
    ['/* open', 'cannot read'],
    ['message M {'.repeat(10_000), 'levels deep'],
    [`option (a) = ${'{'.repeat(10_000)}`, 'too deeply'],
  ])('refuses case %#', (body, message) => {
    expect(() => proto3(body)).toThrow(InvalidSchemaError)
    expect(() => proto3(body)).toThrow(message)
  })

  it.each(['invalid', 'test', 'AAAA'])('does not take %s for a descriptor', (text) =>
    expect(() => protobuf(text)).toThrow('neither a .proto file'),
  )
})

describe('compatibility', () => {
  const message = (body) =>
    `syntax = "proto3"; message M { ${body} } message A {} message B {} enum E { Z = 0; }`
  const proto2 = (body) => `message M { ${body} }`
  const typed = (...types) => types.map((type) => message(`${type} a = 1;`))
  it.each([
    [
      'PACKAGE_CHANGED',
      ...['package a;', 'package b;', 'package a; option java_package = "b";'].map(
        (line) => `${line} ${proto2('optional M m = 1;')}`,
      ),
    ],
    [
      'MESSAGE_REMOVED',
      'message A {} message B {}',
      'message A {}',
      'message C {} message B {} message A {}',
    ],
    ['MESSAGE_REMOVED', message('message N {} enum F { Y = 0; }'), message(''), message('message N {}')],
    ['REQUIRED_FIELD_ADDED', proto2(''), proto2('required int32 a = 1;'), proto2('optional int32 a = 1;')],
    [
      'REQUIRED_FIELD_REMOVED',
      proto2('required int32 a = 1; optional int32 b = 2;'),
      proto2('optional int32 b = 2;'),
      proto2('required int32 renamed = 1;'),
    ],
    ['FIELD_KIND_CHANGED', ...typed('E', 'A', 'uint64')],
    ['FIELD_NAMED_TYPE_CHANGED', ...typed('A', 'B', 'repeated .A')],
    ['FIELD_SCALAR_KIND_CHANGED', ...typed('int32', 'sint32', 'bool')],
    ['FIELD_SCALAR_KIND_CHANGED', ...typed('sint32', 'int64', 'sint64')],
    ['FIELD_SCALAR_KIND_CHANGED', ...typed('string', 'int32', 'bytes')],
    ['FIELD_SCALAR_KIND_CHANGED', ...typed('fixed32', 'float', 'sfixed32')],
    ['FIELD_SCALAR_KIND_CHANGED', ...typed('fixed64', 'fixed32', 'sfixed64')],
    [
      'FIELD_SCALAR_KIND_CHANGED',
      ...typed('map<string, int32>', 'map<string, double>'),
      message('map<string, int64> renamed = 1;'),
    ],
    ['FIELD_NUMERIC_LABEL_CHANGED', ...typed('int32', 'repeated int32', 'optional int32')],
    [
      'ONEOF_FIELD_REMOVED',
      ...['A a = 1; B b = 2;', 'A a = 1;', 'A a = 1; B b = 2; E e = 3;'].map((fields) =>
        message(`oneof o { ${fields} }`),
      ),
    ],
    [
      'MULTIPLE_FIELDS_MOVED_TO_ONEOF',
      message('A a = 1; B b = 2;'),
      message('oneof o { A a = 1; B b = 2; }'),
      message('oneof o { A a = 1; E e = 3; } B b = 2;'),
    ],
    [
      'FIELD_MOVED_TO_EXISTING_ONEOF',
      message('oneof o { A a = 1; } B b = 2;'),
      message('oneof o { A a = 1; B b = 2; }'),
      message('oneof o { A a = 1; } oneof p { B b = 2; }'),
    ],
  ])('%s', (rule, previous, refused, accepted) => {
    expect(brokenRules(protobuf(previous), protobuf(refused))).toEqual([rule])
    expect(brokenRules(protobuf(previous), protobuf(accepted))).toEqual([])
  })

  it('compares the imported messages that fields use', () => {
    const [before, after] = ['int32', 'string'].map((type) =>
      proto3('import "b"; message A { B b = 1; }', {
        b: `message B { optional B next = 1; optional ${type} x = 2; }`,
      }),
    )
    expect(after.incompatibilities(before, BACKWARD)).toMatchObject([
      { path: 'B.x', description: expect.stringContaining('string in the new schema') },
    ])
  })

  it('handles a long cycle of messages', () => {
    const cycle = () =>
      proto3(times(5000, (index) => `message M${index} { M${(index + 1) % 5000} a = 1; }`).join(''))
    expect(brokenRules(cycle(), cycle())).toEqual([])
  })
})

describe('the codec', () => {
  const parsed =
    proto3(`package p; import "google/protobuf/timestamp.proto"; import "confluent/type/decimal.proto";
    message First { int32 n = 1; First next = 2; }
    message All {
      uint64 big = 1; bytes raw = 2; optional string note = 3; Kind kind = 4; repeated sint64 deltas = 5; map<int64, Inner> by_id = 6;
      oneof choice { bool flag = 7; string text = 8; }
      google.protobuf.Timestamp at = 9; confluent.type.Decimal price = 10;
      message Other {}
      message Inner { float x = 1; }
    } enum Kind { NONE = 0; SOME = 1; }`)
  const all = parsed.codec('All')

  it('keeps every kind of value, in binary and in JSON', () => {
    const value = {
      ...{
        big: 2n ** 64n - 1n,
        raw: Buffer.of(1),
        note: '',
        kind: 'SOME',
        deltas: [-9007199254740993n],
        by_id: { '-5': { x: 0.5 } },
        flag: false,
      },
      at: Timestamp.from('1969-12-31T23:59:59.000000001Z'),
      price: Decimal.from('-12.50'),
    }
    expect(all.decode(all.encode(value))).toStrictEqual(value)
    expect(all.fromJson(all.toJson(value))).toStrictEqual(value)
    expect(all.fromJson('{"big": 18446744073709551615, "kind": 7}')).toStrictEqual({
      big: value.big,
      raw: Buffer.of(),
      kind: 7,
      deltas: [],
      by_id: {},
    })
  })

  it.each([
    [undefined, 'p.First', '00'],
    ['All', 'p.All', '0202'],
    ['p.All.Inner', 'p.All.Inner', '040202'],
  ])('writes and reads the indexes of %s', (message, fullName, hex) => {
    expect(parsed.codec(message).encode({}).toString('hex')).toBe(hex)
    expect(parsed.messageOf(Buffer.from(hex, 'hex'))).toBe(fullName)
  })

  it('decodes payloads with and without indexes', () => {
    for (const hex of ['000805', '02000805', '0805'])
      expect(parsed.codec().decode(Buffer.from(hex, 'hex'))).toEqual({ n: 5 })
    expect(parsed.codec().decode(Buffer.of())).toEqual({ n: 0 })
  })

  it("decodes into the reader's message of the same name", () => {
    const reader = proto3('package p; message All { uint64 renamed = 1; string added = 20; }')
    expect(reader.resolver(parsed)(all.encode({ big: 3n }))).toEqual({ renamed: 3n, added: '' })
  })

  it.each([
    [{ by_id: { 1: { x: 'a' } } }, 'at by_id.1.x: expected a number'],
    [{ byId: {} }, 'has no field "byId"'],
    [{ big: -1n }, 'does not fit in uint64'],
    [{ kind: 'MANY' }, 'one of NONE, SOME'],
    [{ flag: true, text: '' }, 'flag is set too'],
  ])('refuses value %#', (value, message) => expect(() => all.encode(value)).toThrow(message))

  it('refuses corrupt payloads', () => {
    const deep = times(200, () => null).reduce(
      (inner) => Buffer.concat([Buffer.of(0x12, (inner.length & 0x7f) | 0x80, inner.length >> 7), inner]),
      Buffer.of(),
    )
    for (const payload of [
      deep,
      ...['0012ffffffff07', '0210', '02', `00${'1b'.repeat(100_000)}`].map((hex) => Buffer.from(hex, 'hex')),
    ])
      expect(() => parsed.codec().decode(payload)).toThrow(SerdeError)
  })
})
