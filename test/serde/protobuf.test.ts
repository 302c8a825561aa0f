/** Protobuf. `npm run interop -- serde` compares the descriptors of the fixtures with buf's. */

import { create, fromBinary, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import { describe, expect, it } from 'vitest'
import { Decimal, InvalidSchemaError, SerdeError, Timestamp } from '../../src/serde/index.ts'
import { SOURCE_FILES } from '../../src/serde/protobuf/well-known.ts'
import { BACKWARD, brokenRules, explained, fixture, jsonSchema, proto3, protobuf, times } from './support.ts'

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
    ['message M { map<M, int32> a = 1; }', 'key of a map'],
    ['message M { oneof o { map<int32, M> a = 1; } }', 'a map cannot be in a oneof'],
    ['message M { oneof o { } }', 'the oneof o has no fields'],
    ['message M { int32 a = 1;', 'expected "}", but found the end'],
    ['message M { int32 a = x; }', 'expected an integer, but found "x"'],
    ['message 1 {}', 'expected a name, but found "1"'],
    ['import a;', 'expected a string'],
    ['int32 a = 1;', 'expected message, enum, service'],
    ['package a; package b;', 'two packages'],
    ['import "confluent/meta.proto";'.repeat(2), 'imported twice'],
    ['message M { extensions 1; }', 'extensions are not allowed in proto3'],
    ['message M { reserved 3 to 2; }', 'a reserved range ends before it starts'],
    ['message M { reserved 1 to 3, 3; }', 'both have the number 3'],
    ['message M { int32 a = 1; oneof a { bool b = 2; } }', 'the name a is defined twice'],
    ['enum E { A = 0; } enum F { A = 0; }', 'the name A is defined twice'],
    ['enum E {}', 'at least one value'],
    ['enum E { reserved "A"; A = 0; }', 'the name A is reserved'],
    ['enum E { reserved 1 to 2; A = 0; B = 2; }', 'both have the number 2'],
    ['enum E { option allow_alias = false; A = 0; B = 0; }', 'both have the number 0'],
    ['enum E { option deprecated = true; A = 0; B = 0; }', 'both have the number 0'],
    ['enum E { A = 0; } service S { rpc R(E) returns (E); }', 'S.R: E is not a message'],
    ['message M {} service S { rpc R(M) returns (M); rpc R(M) returns (M); }', 'the name R is defined twice'],
    ['message A { message B {} } message M { message A {} A.B b = 1; }', 'unknown type "A.B"'],
    [
      'package a.b; import "google/type/date.proto"; message google {} message M { google.type.Date d = 1; }',
      'unknown type',
    ],
    ['option (a) = { b: 1', 'expected "}", but found the end'],
    ['option (a) = ;', 'expected a value'],
    ['/* open', 'cannot read'],
    ['message M {'.repeat(10_000), 'levels deep'],
    [`option (a) = ${'{'.repeat(10_000)}`, 'too deeply'],
  ])('refuses case %#', (body, message) => {
    expect(() => proto3(body)).toThrow(InvalidSchemaError)
    expect(() => proto3(body)).toThrow(message)
  })

  it.each([
    ['syntax = "proto4";', 'the syntax "proto4" is not supported'],
    ['syntax = "2023";', 'the syntax "2023" is not supported'],
    ['edition = "proto2";', 'the edition "proto2" is not supported'],
    ['edition = "proto3";', 'the edition "proto3" is not supported'],
    ['edition = "2023"; message M { optional int32 a = 1; }', 'optional is not allowed in editions'],
    ['message M { int32 a = 1; }', 'expected required, optional or repeated'],
    ['message M { repeated int32 a = 1 [default = 1]; }', 'cannot have a default'],
    ['message M { optional M a = 1 [default = A]; }', 'cannot have a default'],
    [
      'enum E { A = 1; } message M { optional E a = 1 [default = B]; }',
      'the default "B" is not a value of E',
    ],
    ['message M { optional bool a = 1 [default = 1]; }', 'expected true or false'],
    ['message M { optional uint32 a = 1 [default = -1]; }', 'does not fit in uint32'],
    ['message M { optional sfixed32 a = 1 [default = 2147483648]; }', 'does not fit in sfixed32'],
    ...[4, 7].map((n) => [
      `message M { extensions 5 to 6; } extend M { optional bool a = ${n}; }`,
      'not in an extension range',
    ]),
    ['message M { extensions 5 to 6; optional bool a = 6; }', 'both have the number 6'],
    ['message M { map<int32, M> a = 1; repeated AEntry b = 2; }', 'declared for that field alone'],
    [
      'message M { map<int32, M> a = 1; } message N { repeated M.AEntry b = 2; }',
      'declared for that field alone',
    ],
  ])('refuses %s', (text, message) => expect(() => protobuf(text)).toThrow(message))

  it.each([
    ['a map entry without a key', (message) => message.nestedType[0].field.shift(), 'a key and a value'],
    ['a map entry without a value', (message) => message.nestedType[0].field.pop(), 'a key and a value'],
    [
      'a map entry with more',
      (message) => message.nestedType[0].field.push({ name: 'c', number: 3, type: 8 }),
      'a key and a value',
    ],
    [
      'a field without a type',
      (message) => message.field.push({ name: 'c', number: 3 }),
      'M.c: the field has no type',
    ],
    [
      'a message field without a name',
      (message) => message.field.push({ name: 'c', number: 3, type: 11 }),
      'has no type',
    ],
    [
      'a missing oneof',
      (message) => message.field.push({ name: 'c', number: 3, type: 8, oneofIndex: 0 }),
      'does not exist',
    ],
    [
      'code as a name',
      (message) => message.field.push({ name: 'c = 3; bool d', number: 4, type: 8 }),
      'not a valid name',
    ],
    [
      'code as a default',
      (message) => message.field.push({ name: 'c', number: 3, type: 8, defaultValue: 'true]; [' }),
      'not a valid value',
    ],
  ])('refuses a descriptor with %s', (_, change, reason) => {
    const scalar = (name, number) => ({ name, number, type: 9, label: 1 })
    const message = {
      name: 'M',
      field: [{ name: 'a', number: 1, label: 3, typeName: 'AEntry' }],
      nestedType: [
        { name: 'AEntry', field: [scalar('key', 1), scalar('value', 2)], options: { mapEntry: true } },
      ],
    }
    const serialized = () =>
      Buffer.from(
        toBinary(FileDescriptorProtoSchema, create(FileDescriptorProtoSchema, { messageType: [message] })),
      ).toString('base64')
    expect(protobuf(serialized()).canonical).toContain('map<string, string> a = 1;')
    change(message)
    expect(() => protobuf(serialized())).toThrow(reason)
  })

  it.each(['proto2', 'proto3', 'edition', 'printing'])('prints %s.proto', async (name) => {
    const parsed = protobuf(fixture(`${name}.proto`))
    await expect(`${parsed.canonical}\n// Normalized:\n${parsed.normalized()}`).toMatchFileSnapshot(
      `snapshots/${name}.txt`,
    )
  })

  it('gives optional fields of proto3 a oneof with a free name', () => {
    const parsed = proto3(
      'message M { optional bool a = 1; bool _a = 2; optional bool _b = 3; oneof o { bool c = 4; } }',
    )
    const [message] = fromBinary(
      FileDescriptorProtoSchema,
      Buffer.from(parsed.formatted('Serialized'), 'base64'),
    ).messageType
    expect(message.oneofDecl.map(({ name }) => name)).toEqual(['o', 'X_a', 'X_b'])
    expect(message.field.map(({ oneofIndex }) => oneofIndex)).toEqual([1, 0, 2, 0])
  })

  it('prefers a well-known file to a reference with its name, and tolerates a reference named "default"', () => {
    const references = {
      'google/protobuf/empty.proto': '}',
      'google/type/date.proto': '}',
      default: 'message D {}',
    }
    const parsed = proto3(
      'import "google/protobuf/api.proto"; import "default"; message M { D d = 1; google.protobuf.Api api = 2; }',
      references,
    )
    expect(parsed.codec().encode({ d: {} }).toString('hex')).toBe('000a00')
    expect(() => parsed.codec('D')).toThrow('The Protobuf schema has no message "D"')
    expect(() => proto3('enum E { A = 0; }').codec()).toThrow(/has no message$/)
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

  it('explains each rule in both directions', () => {
    const writer = protobuf(`package a; message Gone {} message A {} message B {}
      message M { required int32 r = 1; optional A named = 2; optional A kind = 3; optional int32 scalar = 4; optional int32 label = 5;
        oneof o { int32 x = 6; int32 y = 7; } optional int32 z = 8; optional int32 p = 9; optional int32 q = 10; optional int32 must = 11;
        map<int32, int32> m = 12; }`)
    const reader = protobuf(`message A {} message B {}
      message M { optional B named = 2; optional bytes kind = 3; optional string scalar = 4; repeated int32 label = 5;
        oneof o { int32 x = 6; int32 z = 8; } oneof fresh { int32 p = 9; int32 q = 10; } required int32 must = 11;
        map<int32, string> m = 12; }`)
    expect(explained(writer, reader)).toMatchInlineSnapshot(`
      [
        "PACKAGE_CHANGED /: The package is '' in the new schema and 'a' in the old schema. Keep the package",
        "MESSAGE_REMOVED a.Gone: The message Gone of the old schema is missing from the new schema. Keep the message | Define the message in a referenced schema, or use the compatibility level BACKWARD",
        "FIELD_NAMED_TYPE_CHANGED a.M.named: The field named = 2 is of type B in the new schema and a.A in the old schema. Keep the field as it was, and add a field with a new number",
        "FIELD_KIND_CHANGED a.M.kind: The field kind = 3 is of type bytes in the new schema and a.A in the old schema. Keep the field as it was, and add a field with a new number",
        "FIELD_SCALAR_KIND_CHANGED a.M.scalar: The field scalar = 4 is of type string in the new schema and int32 in the old schema. Keep the field as it was, and add a field with a new number",
        "FIELD_NUMERIC_LABEL_CHANGED a.M.label: The numeric field label = 5 is repeated in the new schema and optional in the old schema. Keep the field as it was, and add a field with a new number",
        "FIELD_NUMERIC_LABEL_CHANGED a.M.must: The numeric field must = 11 is required in the new schema and optional in the old schema. Keep the field as it was, and add a field with a new number",
        "REQUIRED_FIELD_ADDED a.M.must: The field must = 11 is required in the new schema, but data of the old schema may lack it. Do not add or remove required fields",
        "REQUIRED_FIELD_REMOVED a.M.r: The required field r = 1 of the old schema is missing from the new schema. Do not add or remove required fields",
        "ONEOF_FIELD_REMOVED a.M.o.y: The field y = 7 is in the oneof o in the old schema, but not in the new schema. Have the field in the oneof in both schemas",
        "FIELD_MOVED_TO_EXISTING_ONEOF a.M.o: The oneof o of the new schema holds z = 8, which data of the old schema may set together with another of its fields. Move at most one existing field, and only into a new oneof",
        "MULTIPLE_FIELDS_MOVED_TO_ONEOF a.M.fresh: The oneof fresh of the new schema holds p = 9, q = 10, which data of the old schema may set together with another of its fields. Move at most one existing field, and only into a new oneof",
        "FIELD_SCALAR_KIND_CHANGED a.M.m.value: The field value = 2 is of type string in the new schema and int32 in the old schema. Keep the field as it was, and add a field with a new number",
      ]
    `)
    expect(brokenRules(jsonSchema({}), reader)).toEqual(['SCHEMA_TYPE_CHANGED'])
  })

  it('lets a oneof be renamed, a string repeat, and a type move to an import', () => {
    expect(
      brokenRules(...['o', 'p'].map((name) => protobuf(message(`oneof ${name} { A a = 1; B b = 2; }`)))),
    ).toEqual([])
    expect(brokenRules(...typed('string', 'repeated bytes').map((text) => protobuf(text)))).toEqual([])
    const moved = proto3('package p; import "e"; message M { E e = 1; }', { e: 'package p; message E {}' })
    expect(brokenRules(moved, proto3('package p; message M { E e = 1; } message E {}'))).toEqual([])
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
    [{ big: 1, other: null }, 'has no field "other"'],
    [{ flag: 1 }, 'at flag: expected a boolean'],
    [{ text: 1 }, 'at text: expected a string'],
    [{ kind: 2 ** 31 }, 'one of NONE, SOME'],
    [{ deltas: {} }, 'at deltas: expected an array'],
    [{ deltas: [0, 2n ** 63n] }, 'at deltas[1]: the value does not fit in sint64'],
    [{ by_id: [] }, 'at by_id: expected an object'],
    [{ by_id: { a: {} } }, 'the key "a" is not of type int64'],
    [{ by_id: JSON.parse('{"__proto__":{}}') }, 'the map key __proto__ is not supported'],
    [[], 'expected an object for p.All'],
  ])('refuses value %#', (value, message) => expect(() => all.encode(value)).toThrow(message))

  it('leaves out null and undefined, and takes an enum by its number', () => {
    const value = all.decode(all.encode({ note: null, other: undefined, flag: null, text: 'a', kind: 1 }))
    expect(value).toStrictEqual({ big: 0n, raw: Buffer.of(), kind: 'SOME', deltas: [], by_id: {}, text: 'a' })
    expect(all.toJson({ kind: 7 })).toBe('{"big":"0","raw":"","kind":7,"deltas":[],"by_id":{}}')
  })

  it('converts the keys of maps, and checks the range of 32-bit fields', () => {
    const codec = proto3(
      'message M { map<bool, double> b = 1; map<string, fixed32> s = 2; map<sint32, int32> i = 3; }',
    ).codec()
    const value = { b: { true: 0.5, false: 1 }, s: { true: 2 ** 32 - 1 }, i: { '-1': -(2 ** 31) } }
    expect(codec.decode(codec.encode(value))).toStrictEqual(value)
    expect(() => codec.encode({ b: { yes: 1 } })).toThrow('the key "yes" is not of type bool')
    expect(() => codec.encode({ i: { true: 1 } })).toThrow('the key "true" is not of type sint32')
    expect(() => codec.encode({ i: { 1: 2 ** 31 } })).toThrow('does not fit in int32')
    expect(() => codec.encode({ i: { 1: 0.5 } })).toThrow('a safe integer')
  })

  it('enforces the required fields and closed enums of proto2', () => {
    const codec = protobuf(
      'enum E { A = 1; } message M { required E e = 1; optional int32 n = 2 [default = 5]; }',
    ).codec()
    expect(codec.decode(codec.encode({ e: 'A' }))).toStrictEqual({ e: 'A' })
    expect(() => codec.encode({ e: 2 })).toThrow('expected one of A')
    expect(() => codec.decode(Buffer.of(0))).toThrow('the required field e is missing')
  })

  it('takes a first byte for a count of indexes only if it cannot be a tag', () => {
    const four = proto3(
      'message A { message B { message C { message D {} } } int32 n = 1; fixed64 f = 2; int32 far = 16; }',
    )
    const messageOf = (hex) => four.messageOf(Buffer.from(hex, 'hex'))
    expect(['0800000000', '06000000', '0802', '800101', '11'].map(messageOf)).toEqual([
      'A.B.C.D',
      'A.B.C',
      'A',
      'A',
      'A',
    ])
    for (const hex of ['06000002', '060000'])
      expect(() => messageOf(hex)).toThrow('its message indexes name no message')
  })

  it('decodes a payload without indexes as the chosen message, and no other format', () => {
    expect(parsed.resolver(parsed, 'All')(Buffer.from('0805', 'hex'))).toMatchObject({ big: 5n })
    expect(() => parsed.resolver(jsonSchema({}))).toThrow('A Protobuf schema cannot read data of type JSON')
  })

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
