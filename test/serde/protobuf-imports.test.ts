/** How the imports of a Protobuf schema resolve. */
import { expect, it } from 'vitest'
import { proto3 } from './support.ts'

const file = (body: string) => `syntax = "proto3"; ${body}`
const ID = file(`import "google/protobuf/descriptor.proto";
  message Id { int32 n = 1; }
  extend google.protobuf.FieldOptions { bool secret = 50000; }`)
const reprinted = (schema, text: string) => schema.codec().decodeReadable(schema.codec().encodeReadable(text))

it.each(['import "id.proto"; import "user.proto";', 'import "user.proto"; import "id.proto";'])(
  'uses the types and options of a shared import after %s',
  (imports) => {
    const schema = proto3(`${imports} message Visit { Id id = 1 [(secret) = true]; User user = 2; }`, {
      'id.proto': ID,
      'user.proto': file(
        'import "id.proto"; message User { Id id = 1 [deprecated = true, (secret) = true]; }',
      ),
    })
    const text = '{"id":{"n":1},"user":{"id":{"n":2}}}'
    expect(reprinted(schema, text)).toBe(text)
    expect(schema.canonical).toContain('(secret) = true')
  },
)

it('loads each file once, although the paths to it are exponentially many', () => {
  const files = { 0: file('message M0 {}'), 1: file('message M1 {}') }
  for (let index = 2; index < 50; index++)
    files[index] = file(`import "${index - 2}"; import "${index - 1}"; message M${index} {}`)
  expect(reprinted(proto3('import "49"; message M { M49 m = 1; }', files), '{"m":{}}')).toBe('{"m":{}}')
})

it.each([
  ['a type', 'package a.b; message T { string wrong = 1; }', 'T'],
  ['a package', 'package a.b.a; message Other {}', 'a.T'],
])('does not let %s of a file that is not imported hide an imported type', (_, hiding, name) => {
  const schema = proto3(`package a.b; import "t.proto"; message M { ${name} t = 1; }`, {
    'hiding.proto': file(hiding),
    't.proto': file('package a; message T { int32 n = 1; }'),
  })
  expect(reprinted(schema, '{"t":{"n":1}}')).toBe('{"t":{"n":1}}')
})

it("accepts both paths of Confluent's decimal in one schema", () => {
  const schema = proto3(
    'import "confluent/type/decimal.proto"; message M { confluent.type.Decimal d = 1; }',
    {
      'java.proto': file('import "confluent/type/decimal.proto";'),
      'python.proto': file('import "confluent/types/decimal.proto";'),
    },
  )
  expect(reprinted(schema, '{"d":9.90}')).toBe('{"d":9.90}')
})

it('matches an import with a reference of the same base name, and keeps its path', () => {
  const text = 'import "common/id.proto"; message M { Id id = 1; }'
  const schema = proto3(text, { 'id.proto': ID })
  expect(reprinted(schema, '{"id":{"n":1}}')).toBe('{"id":{"n":1}}')
  expect(schema.canonical).toContain('import "common/id.proto";')
  expect(() => proto3(text, { 'other.proto': ID })).toThrow('cannot resolve the import "common/id.proto"')
})
