/** The registry's rules for ids, compatibility, references, modes, contexts and deletions, in virtual time. */
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import { registryLimits } from '../../../src/services/registry/limits.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { lowerLimits } from '../limits.ts'
import { conforming } from '../openapi.ts'
import { startVirtual } from '../virtual.ts'
import { avro, jsonSchema, protobuf } from './schemas.ts'

let virtual = null
let call = null
let count = 0

async function restartWith(configs = {}) {
  const name = `registry-${count++}`
  const registry = await virtual.start(startRegistry, {
    'kafkastore.topic': name,
    'schema.registry.group.id': name,
    ...configs,
  })
  call = conforming(registry.call)
  return registry.kill
}

beforeAll(async () => {
  virtual = await startVirtual()
})
beforeEach(() => restartWith())
afterAll(() => virtual[Symbol.asyncDispose]())

async function ok(request, body?) {
  const response = await call(request, body)
  expect(response.status, response.text).toBe(200)
  return response.body
}
const codeOf = async (request, body?) => (await call(request, body)).body.error_code
const register = (subject, body) => ok(`POST /subjects/${subject}/versions`, body)
const refusalOf = (subject, body) => codeOf(`POST /subjects/${subject}/versions`, body)
const versionsOf = (subject, query = '') => ok(`GET /subjects/${subject}/versions${query}`)

/** A record named `name` with a field of each of the other records, which are version 1 of the subjects of their names. */
function using(name, ...others) {
  const fields = others.map((type) => ({ name: `f${type}`, type }))
  const references = others.map((other) => ({ name: other, subject: other, version: 1 }))
  return { schema: JSON.stringify({ type: 'record', name, fields }), references }
}

it('refuses a version with the words that clients look for', async () => {
  expect((await call('GET /subjects/s/versions/0')).body.message).toContain(
    "The specified version '0' is not a valid version id.",
  )
})

describe('compatibility', () => {
  const typed = (type) => ({
    schema: JSON.stringify({
      type: 'record',
      name: 'R',
      fields: [{ name: 'a', type, default: type === 'int' ? 0 : '' }],
    }),
  })

  it.each(['BACKWARD', 'FORWARD', 'FULL'])(
    '%s checks the latest version, and its transitive level every live one',
    async (level) => {
      for (const schema of [typed('string'), avro(), avro('b?'), avro('b?', 'c?')])
        await register('s', schema)
      const verdict = async (compatibility) => {
        await ok('PUT /config/s', { compatibility })
        return await ok('POST /compatibility/subjects/s/versions?verbose=true', typed('int'))
      }

      expect(await verdict(level)).toEqual({ is_compatible: true, messages: [] })
      expect((await verdict(`${level}_TRANSITIVE`)).messages[0]).toContain(
        `against version 1 (${level}_TRANSITIVE)`,
      )
      expect(await refusalOf('s', typed('int'))).toBe(40901)

      await ok('DELETE /subjects/s/versions/1')
      expect((await register('s', typed('int'))).version).toBe(5)
    },
  )

  it('tests against the version that the path names, and lists at most 20 problems', async () => {
    await register('s', avro('a'))
    await register('s', avro())
    const test = (version, body) =>
      call(`POST /compatibility/subjects/s/versions/${version}?verbose=true`, body)

    expect((await test(1, avro('a'))).body.is_compatible).toBe(true)
    expect((await test('latest', avro('a'))).body.is_compatible).toBe(false)
    expect((await test(3, avro('a'))).body.error_code).toBe(40402)
    expect(await codeOf('POST /compatibility/subjects/none/versions/1', avro())).toBe(40402)
    const many = Array.from({ length: 25 }, (_, index) => `f${index}`)
    expect((await test(2, avro(...many))).body.messages).toHaveLength(20)
  })

  it('has the configured default level until one is set', async () => {
    using _ = { [Symbol.dispose]: await restartWith({ 'avro.compatibility.level': 'none' }) }
    await register('s', avro())
    expect((await register('s', jsonSchema({}))).version).toBe(2)
    await ok('PUT /config', { compatibilityLevel: 'backward' })
    expect(await refusalOf('s', avro('x'))).toBe(40901)
  })
})

describe('ids and versions', () => {
  it('gives another id to the same text with another data contract, type or reference', async () => {
    const metadata = { properties: { a: '1' } }
    const ruleSet = { domainRules: [{ name: 'r' }] }
    const stored = [
      await register('plain', avro()),
      await register('meta', { ...avro(), metadata }),
      await register('rules', { ...avro(), ruleSet }),
      await register('empty', {
        ...avro(),
        metadata: {},
        ruleSet: null,
        references: null,
        schemaType: '',
        id: -1,
        version: 0,
        more: 1,
      }),
    ]
    expect(stored.map(({ id }) => id)).toEqual([1, 2, 3, 1])
    expect(new Set(stored.map(({ guid }) => guid)).size).toBe(3)
    expect(stored[3]).toEqual({ ...stored[0], subject: 'empty' })

    await register('A', using('A'))
    const { references } = using('R', 'A')
    const referring = await register('referring', { ...avro(), references })
    expect([referring.id, referring.guid === stored[0].guid]).toEqual([5, false])
    expect(await codeOf('POST /subjects/referring', avro())).toBe(40403)
    expect((await ok(`GET /schemas/guids/${referring.guid.toUpperCase()}`)).id).toBe(5)
  })

  it('makes a changed data contract a new version, and inherits the part that a request omits', async () => {
    const ruleSet = { domainRules: [] }
    const [one, two] = ['1', '2'].map((a) => ({ properties: { a, b: 'x' } }))
    await register('s', { ...avro(), metadata: one, ruleSet })
    expect(await register('s', { ...avro(), metadata: two })).toMatchObject({
      version: 2,
      metadata: two,
      ruleSet,
    })
    expect(await register('s', { ...avro(), ruleSet: { other: 1 } })).toMatchObject({
      version: 3,
      metadata: two,
    })
    expect((await ok('POST /subjects/s', { ...avro(), metadata: one })).version).toBe(1)
    expect((await ok('POST /subjects/s', { ...avro(), ruleSet })).version).toBe(2)

    expect((await ok('GET /subjects/s/metadata?key=b&value=x&key=a&value=1')).version).toBe(1)
    expect(await codeOf('GET /subjects/s/metadata?key=a&value=3')).toBe(40403)
  })

  it('accepts a given version only if it is the next one, or that of a repeat', async () => {
    expect(await refusalOf('s', { ...avro(), version: 2 })).toBe(42201)
    expect((await register('s', { ...avro(), version: 1 })).version).toBe(1)
    expect((await register('s', { ...avro(), version: 1, id: 1 })).version).toBe(1)
    expect(await refusalOf('s', { ...avro(), id: 2 })).toBe(42205)
    expect(await register('s', { ...avro(), version: 2 })).toMatchObject({ version: 2, id: 1 })
  })

  it('stores one version when the same schema is registered twice at once', async () => {
    const both = await Promise.all([register('s', avro()), register('s', avro())])
    expect(both.map(({ version }) => version)).toEqual([1, 1])
  })

  it('issues ids and versions up to the largest 32-bit integer', async () => {
    const max = 2 ** 31 - 1
    await ok('PUT /mode/s', { mode: 'IMPORT' })
    expect(await refusalOf('s', { ...avro(), id: max + 1 })).toBe(42201)
    expect(await register('s', { ...avro(), id: max, version: max })).toMatchObject({ id: max, version: max })
    expect(await refusalOf('s', { ...avro('a'), id: 7 })).toBe(42205)
    expect(await refusalOf('other', avro('b'))).toBe(42205)
    expect((await ok(`GET /schemas/ids/${max}?fetchMaxId=true`)).maxId).toBe(max)
  })

  it('stores a version of exactly the largest size, and a subject of exactly the longest name', async () => {
    const { guid, ...stored } = await register('a', avro('a'))
    const sizeOf = (value) => JSON.stringify(value).length
    const recordBytesMax =
      sizeOf({ guid, ...stored }) + sizeOf({ keytype: 'SCHEMA', subject: 'a', version: 1, magic: 1 })
    expect((await register('x'.repeat(1_000), avro())).id).toBe(2)
    expect(await refusalOf('x'.repeat(1_001), avro())).toBe(42208)
    expect(await refusalOf(':.context:', avro())).toBe(42208)

    lowerLimits(registryLimits, { recordBytesMax })
    expect((await register('b', avro('b'))).id).toBe(3)
    expect(await refusalOf('c', avro('cc'))).toBe(42209)
  })

  it('sorts references when it normalizes, and finds a version in any order of them', async () => {
    await register('A', using('A'))
    await register('B', using('B'))
    const namesOf = ({ references }) => references.map(({ name }) => name)
    const body = using('R', 'B', 'A')
    expect(namesOf(await register('raw', body))).toEqual(['B', 'A'])
    expect(namesOf(await ok('POST /subjects/normal/versions?normalize=true', body))).toEqual(['A', 'B'])
    expect(
      (await ok('POST /subjects/raw', { ...body, references: body.references.toReversed() })).version,
    ).toBe(1)
  })
})

describe('listings', () => {
  it('page with offset and limit', async () => {
    for (const subject of ['c', 'a', 'b']) await register(subject, avro())
    const page = (query) => ok(`GET /subjects?${query}`)
    expect([await page('offset=1'), await page('offset=1&limit=1'), await page('limit=0')]).toEqual([
      ['b', 'c'],
      ['b'],
      [],
    ])
    expect([await page('offset=-1&limit=2'), await page('offset=&limit=-5')]).toEqual([
      ['a', 'b'],
      ['a', 'b', 'c'],
    ])
    expect(await codeOf('GET /subjects?limit=many')).toBe(400)
    expect(await ok('GET /schemas/ids/1/subjects?limit=2')).toEqual(['a', 'b'])
  })

  it('show what is soft-deleted only on request', async () => {
    for (const schema of [avro(), avro('a?')]) await register('part', schema)
    await register('whole', avro())
    await ok('DELETE /subjects/part/versions/1')
    await ok('DELETE /subjects/whole')
    const names = async (query) =>
      (await ok(`GET /schemas${query}`)).map(({ subject, version }) => subject + version)

    expect([await ok('GET /subjects?deleted=no'), await ok('GET /subjects?deleted=TRUE')]).toEqual([
      ['part'],
      ['part', 'whole'],
    ])
    expect([await versionsOf('part'), await versionsOf('part', '?deletedOnly=true')]).toEqual([[2], [1]])
    expect([await names(''), await names('?deleted=true')]).toEqual([['part2'], ['part1', 'part2', 'whole1']])
    expect([
      await ok('GET /schemas/ids/1/subjects'),
      await ok('GET /schemas/ids/1/subjects?deleted=true'),
    ]).toEqual([[], ['part', 'whole']])
    expect([
      await codeOf('POST /subjects/part', avro()),
      await codeOf('POST /subjects/whole', avro()),
    ]).toEqual([40403, 40401])
    expect(await ok('POST /subjects/part?deleted=true', avro())).toMatchObject({ version: 1, deleted: true })
    expect((await call('GET /subjects/part/versions/1/schema?deleted=true')).text).toBe(avro().schema)
  })

  it("have the registry's media type, unless the client accepts only JSON", async () => {
    const typeOf = async (headers) =>
      (await call('GET /schemas/types', undefined, headers)).headers.get('content-type')
    expect(await typeOf({})).toMatch(/^application\/vnd.schemaregistry.v1\+json/)
    expect(await typeOf({ accept: 'application/json' })).toMatch(/^application\/json/)
    expect([await ok('GET /'), await ok('GET /associations/resources/a/b')]).toEqual([{}, []])
    expect(await ok('GET /schemas/types')).toEqual(expect.arrayContaining(['AVRO', 'JSON', 'PROTOBUF']))
  })
})

describe('references', () => {
  it('must be live versions of the same type, with distinct names', async () => {
    await register('A', using('A'))
    await register('P', protobuf('message P {}'))
    const { schema, references } = using('R', 'A')
    const messageOf = async (...changed) =>
      (await call('POST /subjects/s/versions', { schema, references: changed })).body.message

    expect(await messageOf({ ...references[0], version: 2 })).toContain('needs version 2 of subject "A"')
    expect(await messageOf({ ...references[0], subject: 'P' })).toContain('is of type PROTOBUF, not AVRO')
    expect(await messageOf(references[0], references[0])).toContain('distinct names')
    expect(await messageOf({ ...references[0], version: 0 })).toContain('references[0].version')
    await ok('DELETE /subjects/A')
    expect(await messageOf(references[0])).toContain('which does not exist')
  })

  it('may be soft-deleted in an import, but not absent', async () => {
    await register('A', using('A'))
    await ok('DELETE /subjects/A')
    await ok('PUT /mode', { mode: 'IMPORT' })
    expect((await register('s', { ...using('R', 'A'), id: 9 })).id).toBe(9)
    expect(await refusalOf('t', { ...using('R', 'B'), id: 10 })).toBe(42201)
  })

  it('resolve -1 to the latest version, also in an import', async () => {
    for (const schema of [avro(), avro('a?')]) await register('R', schema)
    await ok('PUT /mode/s', { mode: 'IMPORT' })
    const body = { ...using('S', 'R'), id: 9, references: [{ name: 'R', subject: 'R', version: -1 }] }
    expect((await register('s', body)).references[0].version).toBe(2)
    expect([
      await ok('GET /subjects/R/versions/1/referencedby'),
      await ok('GET /subjects/R/versions/2/referencedby'),
    ]).toEqual([[], [9]])
  })

  it('count a shared dependency once, and are limited in depth, number and size', async () => {
    const chain = [using('A'), using('B', 'A'), using('C', 'A')]
    for (const [index, body] of chain.entries()) await register('ABC'[index], body)
    const dependencyBytesMax = chain.reduce((sum, { schema }) => sum + schema.length, 0)
    const exact = { referenceDepthMax: 2, dependenciesMax: 3, dependencyBytesMax }
    const statusWith = async (limits) => {
      Object.assign(registryLimits, limits)
      return (await call('POST /compatibility/subjects/D/versions', using('D', 'B', 'C'))).status
    }

    lowerLimits(registryLimits, {})
    expect(await statusWith(exact)).toBe(200)
    for (const [name, limit] of Object.entries(exact))
      expect(await statusWith({ ...exact, [name]: limit - 1 }), name).toBe(422)
  })

  it('keep a single version from being deleted, but not a subject that only references itself', async () => {
    await ok('PUT /config', { compatibility: 'NONE' })
    await register('A', using('A'))
    await register('A', using('B', 'A'))
    await register('C', using('C', 'A'))
    expect(await ok('GET /subjects/A/versions/1/referencedby')).toEqual([2, 3])
    expect(await codeOf('DELETE /subjects/A/versions/1')).toBe(42206)

    await ok('DELETE /subjects/C')
    expect(await ok('GET /subjects/A/versions/1/referencedby')).toEqual([2])
    await ok('DELETE /subjects/C?permanent=true')
    expect([await ok('DELETE /subjects/A'), await ok('DELETE /subjects/A?permanent=true')]).toEqual([
      [1, 2],
      [1, 2],
    ])
  })
})

describe('deletion', () => {
  it("removes a subject's config and mode with its last live version, but keeps IMPORT", async () => {
    for (const [subject, mode] of [
      ['a', 'READWRITE'],
      ['b', 'IMPORT'],
    ]) {
      for (const schema of [avro(), avro('a?')]) await register(subject, schema)
      await ok(`PUT /config/${subject}`, { compatibility: 'FULL' })
      await ok(`PUT /mode/${subject}?force=true`, { mode })
      await ok(`DELETE /subjects/${subject}/versions/latest`)
      expect(await ok(`GET /config/${subject}`)).toEqual({ compatibilityLevel: 'FULL' })
      expect(await ok(`DELETE /subjects/${subject}/versions/latest`)).toBe(1)
      expect(await codeOf(`GET /config/${subject}`)).toBe(40408)
    }
    expect([await codeOf('GET /mode/a'), await ok('GET /mode/b')]).toEqual([40409, { mode: 'IMPORT' }])
  })

  it('returns only the versions that it deletes, and removes the latest deleted one for good', async () => {
    for (const schema of [avro(), avro('a?'), avro('b?')]) await register('s', schema)
    await ok('DELETE /subjects/s/versions/2')
    expect(await ok('DELETE /subjects/s')).toEqual([1, 3])
    expect(await ok('DELETE /subjects/s/versions/latest?permanent=true')).toBe(3)
    expect(await versionsOf('s', '?deleted=true')).toEqual([1, 2])
    expect((await register('other', avro('z'))).id).toBe(4)
  })
})

describe('settings', () => {
  it('keep the fields that a change omits, and refuse an empty or invalid change', async () => {
    await ok('PUT /config/s', { compatibility: 'FULL', normalize: true })
    const changes = {
      compatibilityPolicy: 'lenient',
      alias: 'x'.repeat(1_000),
      defaultRuleSet: null,
      unknown: 1,
    }
    expect(await ok('PUT /config/s', changes)).toEqual({
      compatibilityPolicy: 'LENIENT',
      alias: changes.alias,
    })
    expect(await ok('DELETE /config/s')).toEqual({
      compatibilityLevel: 'FULL',
      normalize: true,
      compatibilityPolicy: 'LENIENT',
      alias: changes.alias,
    })

    for (const body of [
      {},
      { normalize: 'maybe' },
      { alias: 'x'.repeat(1_001) },
      { compatibilityPolicy: 'x' },
    ])
      expect(await codeOf('PUT /config/s', body)).toBe(42203)
    expect([await codeOf('PUT /config/s', []), await codeOf('PUT /config/s')]).toEqual([400, 422])
    expect([await codeOf('DELETE /config/s'), await codeOf('DELETE /mode/s')]).toEqual([40401, 40401])
  })

  it('let the narrowest mode decide, unless a wider one is READONLY_OVERRIDE', async () => {
    const modeOf = async (subject) => (await ok(`GET /mode/${subject}?defaultToGlobal=true`)).mode
    expect([await ok('GET /mode'), await ok('DELETE /mode')]).toEqual([
      { mode: 'READWRITE' },
      { mode: 'READWRITE' },
    ])
    await ok('PUT /mode', { mode: 'readonly' })
    await ok('PUT /mode/:.c:', { mode: 'IMPORT' })
    await ok('PUT /mode/:.c:s', { mode: 'READWRITE' })
    expect([await modeOf('s'), await modeOf(':.c:t'), await modeOf(':.c:s')]).toEqual([
      'READONLY',
      'IMPORT',
      'READWRITE',
    ])

    await ok('PUT /mode', { mode: 'READONLY_OVERRIDE' })
    expect([await modeOf(':.c:s'), await ok('GET /mode/:.c:s')]).toEqual([
      'READONLY_OVERRIDE',
      { mode: 'READWRITE' },
    ])
    expect(await refusalOf(':.c:s', avro())).toBe(42205)
  })

  it('refuse every change in READONLY mode', async () => {
    await register('s', avro())
    await ok('PUT /config/s', { compatibility: 'FULL' })
    await ok('PUT /mode', { mode: 'READONLY' })
    for (const request of [
      'PUT /config',
      'PUT /config/s',
      'DELETE /config/s',
      'DELETE /subjects/s/versions/1',
    ])
      expect(await codeOf(request, { compatibility: 'NONE' }), request).toBe(42205)
  })

  it('enter IMPORT mode over live subjects only with force, judged per context', async () => {
    const enter = async (scope) => (await call(`PUT /mode${scope}`, { mode: 'IMPORT' })).status
    await register(':.c:s', avro())
    expect([
      await enter('/:.c:'),
      await enter('/:.c:s'),
      await enter('/:.c:t'),
      await enter('/:.d:'),
    ]).toEqual([422, 422, 200, 200])
    expect([await enter('/:.c:?force=true'), await enter('/:.c:'), await enter('')]).toEqual([200, 200, 200])
  })

  it('need an id in IMPORT mode, where neither compatibility nor a data contract carries over', async () => {
    await ok('PUT /mode', { mode: 'IMPORT' })
    expect(await refusalOf('s', avro())).toBe(42205)
    await register('s', { ...avro(), id: 5, version: 3, metadata: { a: 1 } })
    expect(await register('s', { ...avro('required'), id: 4, version: 1 })).not.toHaveProperty('metadata')
    expect(await versionsOf('s')).toEqual([1, 3])

    await ok('DELETE /subjects/s/versions/1')
    expect(await register('s', { ...avro('required'), id: 4, version: 1 })).toMatchObject({ deleted: false })
    expect((await register(':.c:s', { ...avro('other'), id: 4 })).id).toBe(4)
  })

  it('refuse changes of the mode without mode.mutability', async () => {
    using _ = { [Symbol.dispose]: await restartWith({ 'mode.mutability': false }) }
    expect([await codeOf('PUT /mode', { mode: 'READONLY' }), await codeOf('DELETE /mode')]).toEqual([
      42205, 42205,
    ])
  })
})

describe('contexts', () => {
  it('have their own ids, references and aliases', async () => {
    await register('first', avro())
    await register(':.c:A', using('A'))
    expect((await register(':.c:B', using('B', 'A'))).id).toBe(2)
    expect((await register(':.c:same', avro())).id).toBe(3)
    expect(await refusalOf('B', using('B', 'A'))).toBe(42201)
    expect(await codeOf('DELETE /subjects/:.c:A')).toBe(42206)

    await ok('PUT /config/:.c:nick', { alias: 'A' })
    expect((await ok('GET /subjects/:.c:nick/versions/1')).subject).toBe(':.c:A')
  })

  it("resolve an id in the default context, or else in that of the client's subject", async () => {
    await register(':.b:shared', avro('b'))
    await register(':.c:only', avro('c'))
    await register('shared', avro('d'))
    await register(':.c:second', avro('e'))
    const subjectOf = async (query) => (await call(`GET /schemas/ids/${query}`)).body.subject

    expect([
      await subjectOf('1'),
      await subjectOf('1?subject=shared'),
      await subjectOf('1?subject=unknown'),
    ]).toEqual(['shared', 'shared', 'shared'])
    expect([
      await subjectOf('1?subject=only'),
      await subjectOf('1?subject=:.b:only'),
      await subjectOf('1?subject=:.c'),
    ]).toEqual([':.c:only', ':.b:shared', ':.c:only'])
    expect([await subjectOf('2'), await subjectOf('2?subject=second')]).toEqual([undefined, ':.c:second'])
  })

  it('are selected by a base URL or a subject prefix', async () => {
    for (const subject of ['ab', 'b', ':.c:ab', ':.c:b', ':.d:ab']) await register(subject, avro())
    const list = (path) => ok(`GET ${path}`)
    expect(await list('/subjects?subjectPrefix=a')).toEqual(['ab'])
    expect(await list('/subjects?subjectPrefix=:*:a')).toEqual([':.c:ab', ':.d:ab', 'ab'])
    expect(await list('/contexts/c/subjects?subjectPrefix=a')).toEqual([':.c:ab'])
    expect(await list('/contexts/:.c:/subjects?subjectPrefix=:.d:')).toEqual([':.d:ab'])
    expect(await list('/contexts/:.:/subjects')).toHaveLength(5)
    expect((await list('/contexts/.c/schemas')).map(({ subject }) => subject)).toEqual([':.c:ab', ':.c:b'])
    expect((await list('/contexts/.c/subjects/:.d:ab/versions/1')).subject).toBe(':.d:ab')
    expect((await list('/contexts/:.:/subjects/b/versions/1')).subject).toBe('b')

    await ok('PUT /contexts/.c/mode/b', { mode: 'READONLY' })
    expect(await ok('GET /mode/:.c:b')).toEqual({ mode: 'READONLY' })
    expect((await ok('POST /contexts/.c/compatibility/subjects/b/versions/1', avro('x'))).is_compatible).toBe(
      false,
    )
  })
})
