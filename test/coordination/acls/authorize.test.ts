/** The authorizer's rules, its index, and its configs. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Authorizer } from '../../../src/broker/security/authorizer.ts'
import { type Acl, canonicalHost, type Operation } from '../../../src/coordination/acls/acl.ts'
import { everyAcl, matchesFilter } from '../../../src/coordination/acls/acl-filter.ts'
import { AclIndex } from '../../../src/coordination/acls/acl-index.ts'
import { authorize, authorizeByResourceType } from '../../../src/coordination/acls/authorize.ts'
import { parseAuthorizerConfig } from '../../../src/coordination/configs/authorizer-config.ts'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { aclOperation, MATCH } from '../../../src/protocol/acl-codes.ts'

const strict = { superUsers: new Set(['User:root']), allowsEveryoneIfNoAcl: false }
const lenient = { ...strict, allowsEveryoneIfNoAcl: true }
const alice = { principal: 'User:alice', host: '10.0.0.1' }
const DENY = { permissionType: 2 }
const PREFIXED = { patternType: 4 }

function acl(operation: keyof typeof aclOperation, resourceName: string, rest: Partial<Acl> = {}): Acl {
  return {
    resourceType: 2,
    resourceName,
    patternType: 3,
    principal: alice.principal,
    host: '*',
    operation: aclOperation[operation],
    permissionType: 3,
    ...rest,
  }
}

function isAllowed(acls: readonly Acl[], operation: Operation, policy = strict, client = alice): boolean {
  return authorize(AclIndex.of(acls), policy, client, operation, 'Topic', 'orders').isAllowed
}

describe('authorize', () => {
  it.each<[string, Acl[], Operation, boolean]>([
    ['a literal name', [acl('READ', 'orders')], 'READ', true],
    ['a literal name that is a prefix', [acl('READ', 'ord')], 'READ', false],
    ['a prefix', [acl('READ', 'ord', PREFIXED)], 'READ', true],
    ['the whole name as a prefix', [acl('READ', 'orders', PREFIXED)], 'READ', true],
    ['the wildcard', [acl('READ', '*')], 'READ', true],
    ['a prefix that is an asterisk', [acl('READ', '*', PREFIXED)], 'READ', false],
    ['another resource type', [acl('READ', 'orders', { resourceType: 3 })], 'READ', false],
    ['another user', [acl('READ', 'orders', { principal: 'User:bob' })], 'READ', false],
    ['every user', [acl('READ', 'orders', { principal: 'User:*' })], 'READ', true],
    ['the host', [acl('READ', 'orders', { host: '10.0.0.1' })], 'READ', true],
    ['another host', [acl('READ', 'orders', { host: '10.0.0.2' })], 'READ', false],
    ['ALL', [acl('ALL', 'orders')], 'ALTER_CONFIGS', true],
    ['DESCRIBE by WRITE', [acl('WRITE', 'orders')], 'DESCRIBE', true],
    ['DESCRIBE by CREATE', [acl('CREATE', 'orders')], 'DESCRIBE', false],
    ['DESCRIBE_CONFIGS by ALTER_CONFIGS', [acl('ALTER_CONFIGS', 'orders')], 'DESCRIBE_CONFIGS', true],
    [
      'a broader DENY',
      [acl('READ', 'orders'), acl('ALL', '*', { ...DENY, principal: 'User:*' })],
      'READ',
      false,
    ],
    ['a narrower DENY', [acl('READ', 'orders', DENY), acl('ALL', '*')], 'READ', false],
    ['DESCRIBE after a DENY of READ', [acl('ALL', 'orders'), acl('READ', 'orders', DENY)], 'DESCRIBE', true],
  ])('%s', (_case, acls, operation, expected) => {
    expect(isAllowed(acls, operation)).toBe(expected)
  })

  it('does not restrict a super user', () => {
    const root = { ...alice, principal: 'User:root' }
    expect(isAllowed([acl('ALL', '*', { ...DENY, principal: 'User:*' })], 'READ', strict, root)).toBe(true)
  })

  it('allows everyone only while no ACL of any user applies to the resource', () => {
    expect(isAllowed([acl('READ', 'payments')], 'WRITE', lenient)).toBe(true)
    expect(isAllowed([acl('READ', 'o', { ...PREFIXED, principal: 'User:bob' })], 'WRITE', lenient)).toBe(
      false,
    )
  })

  it.each<[string, Acl[], boolean]>([
    ['no ACL', [], false],
    ['another operation', [acl('READ', 'a')], false],
    ['another host', [acl('WRITE', 'a', { host: '10.0.0.2' })], false],
    ['one of two topics denied', [acl('WRITE', 'a'), acl('WRITE', 'b'), acl('WRITE', 'a', DENY)], true],
    ['one name of a prefix denied', [acl('WRITE', 'a', PREFIXED), acl('WRITE', 'a', DENY)], true],
    [
      'a shorter prefix denied',
      [acl('WRITE', 'ab', PREFIXED), acl('WRITE', 'a', { ...PREFIXED, ...DENY })],
      false,
    ],
    ['the wildcard denied', [acl('WRITE', 'a'), acl('ALL', '*', DENY)], false],
  ])('by resource type with %s', (_case, acls, expected) => {
    expect(authorizeByResourceType(AclIndex.of(acls), strict, alice, 'WRITE', 'Topic')).toBe(expected)
  })
})

it('finds the same ACLs as a scan, after any sequence of changes', async () => {
  const name = fc.constantFrom('a', 'ab', 'abc', 'b', '*')
  const entry = fc.record({
    resourceName: name,
    patternType: fc.constantFrom(3, 4),
    principal: fc.constantFrom('User:a', 'User:b'),
  })
  const change = fc.tuple(fc.constantFrom(...'0123456789'), fc.option(entry, { freq: 3 }))
  await fc.assert(
    fc.property(fc.array(fc.array(change)), name, (batches, resourceNameFilter) => {
      const index = new AclIndex()
      let { acls } = emptyImage
      for (const batch of batches) {
        for (const [id, parts] of batch)
          acls = parts === null ? acls.without(id) : acls.with(id, { id, ...acl('READ', '', parts) })
        index.follow(acls)
        const found = index
          .patternsFor(2, resourceNameFilter)
          .flatMap((pattern) => [...pattern.values()].flatMap((own) => [...own.keys()]))
        const filter = { ...everyAcl, patternTypeFilter: MATCH, resourceNameFilter }
        const scanned = [...acls.values()].filter((one) => matchesFilter(filter, one))
        expect(new Set(found)).toEqual(new Set(scanned))
      }
    }),
  )
})

it.each([
  ['::1', '0:0:0:0:0:0:0:1'],
  ['2001:DB8::0a', '2001:db8:0:0:0:0:0:a'],
  ['fe80::1%eth0', 'fe80:0:0:0:0:0:0:1'],
  ['::ffff:10.0.0.1', '10.0.0.1'],
  ['1::2::3', '1::2::3'],
])('writes the host %s as %s', (host, expected) => {
  expect(canonicalHost(host)).toBe(expected)
})

describe('configs', () => {
  const statics = (configs: Record<string, string>) =>
    new Map(Object.entries({ 'authorizer.class.name': 'StandardAuthorizer', ...configs }))

  it('keeps the commas of a distinguished name', () => {
    const { policy } = parseAuthorizerConfig(statics({ 'super.users': 'User:CN=a,O=b; User:c;' }))
    expect(policy?.superUsers).toEqual(new Set(['User:CN=a,O=b', 'User:c']))
  })

  it.each([
    ['authorizer.class.name', 'com.example.Authorizer', 'full access'],
    ['super.users', 'admin', 'write it as User:NAME'],
    ['super.users', 'User:a,User:b', 'semicolons'],
    ['allow.everyone.if.no.acl.found', 'yes', 'neither true nor false'],
  ])('refuses %s=%s', (name, value, message) => {
    expect(() => new Authorizer(statics({ [name]: value }), () => null, { denied() {} })).toThrow(message)
  })

  it('warns about super users without an authorizer', () => {
    expect(parseAuthorizerConfig(new Map([['super.users', 'User:a']]))).toMatchObject({
      policy: null,
      warnings: [expect.stringContaining('full access')],
    })
  })

  it('does not let everyone act as a node before the metadata is loaded', () => {
    const configs = statics({ 'allow.everyone.if.no.acl.found': 'true' })
    const mayAct = (image: typeof emptyImage | null) =>
      new Authorizer(configs, () => image, { denied() {} }).mayActAsNode('User:a', '::1')
    expect([mayAct(null), mayAct(emptyImage)]).toEqual([false, true])
  })
})
