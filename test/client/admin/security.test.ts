/** The admin's methods for ACLs, users and tokens. Password hashes need real time, so the cluster has sockets. */

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { aclOf } from '../../../src/client/admin/security/acl-names.ts'
import { readAuthorizerConfigs } from '../../../src/client/admin/security/acls.ts'
import { createToken } from '../../../src/client/admin/security/tokens.ts'
import { clusterOptionsOf } from '../../../src/client/client-options.ts'
import { Cluster } from '../../../src/client/cluster.ts'
import { Client } from '../../../src/client/index.ts'
import { createNodeClientWorld } from '../../../src/client/node-world.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startAdmin } from './support.ts'

let cluster = null

beforeAll(async () => {
  const configs = { 'delegation.token.secret.key': 'secret', 'super.users': 'User:root' }
  cluster = await startCluster({ users: { root: 'root', ada: 'ada' }, acls: [], configs })
})
afterAll(() => cluster.close())

function connect(username, password = username, extra = {}) {
  const sasl = { mechanism: 'scram-sha-256', username, password, ...extra }
  const connection = new Cluster(
    createNodeClientWorld(),
    clusterOptionsOf({ bootstrap: cluster.bootstrap, sasl }),
  )
  onTestFinished(() => connection.close())
  return { connection, admin: new Client(connection).admin }
}

it('creates ACLs with defaults, and finds and deletes them by any of their parts', async () => {
  const { admin } = connect('root')
  const read = { principal: 'User:bob', operation: 'READ', resourceType: 'topic', resourceName: 'orders' }
  const literal = { ...read, patternType: 'literal', permission: 'allow', host: '*' }
  const prefixed = {
    ...read,
    resourceName: 'ord',
    patternType: 'prefixed',
    permission: 'deny',
    host: '10.0.0.1',
  }
  await admin.createAcls([read, prefixed])

  expect(await admin.describeAcls({ resourceName: 'orders' })).toEqual([literal])
  expect(await admin.describeAcls({ resourceName: 'orders', patternType: 'match' })).toHaveLength(2)
  expect(await admin.describeAcls({ principal: 'User:bob', permission: 'deny' })).toEqual([prefixed])
  expect(await admin.describeAcls({ operation: 'WRITE', principal: 'User:bob' })).toEqual([])
  expect(
    await admin.deleteAcls([{ host: '10.0.0.1' }, { resourceType: 'group', principal: 'User:bob' }]),
  ).toEqual([prefixed])
  expect(await admin.describeAcls({ principal: 'User:bob' })).toEqual([literal])
  await expect(admin.createAcls([{ ...read, principal: 'bob' }])).rejects.toMatchObject({
    code: 'INVALID_REQUEST',
  })
  expect(aclOf({ operation: 99, resourceType: 2, patternType: 3, permissionType: 3 }).operation).toBe(
    'UNKNOWN',
  )
})

it('names the right that managing ACLs needs', async () => {
  const { admin, connection } = connect('ada')
  const acl = { principal: 'User:ada', operation: 'ALL', resourceType: 'topic', resourceName: '*' }
  await expect(admin.describeAcls()).rejects.toThrow('cannot list ACLs: this needs DESCRIBE on the cluster')
  await expect(admin.createAcls([acl])).rejects.toThrow('cannot add ACLs: this needs ALTER on the cluster')
  await expect(admin.deleteAcls([{}])).rejects.toThrow('cannot remove ACLs: this needs ALTER on the cluster')
  await expect(admin.describeCredentials()).rejects.toMatchObject({ code: 'CLUSTER_AUTHORIZATION_FAILED' })
  expect(await readAuthorizerConfigs(connection, ['authorizer.class.name'])).toBeNull()
  expect([
    ...(await readAuthorizerConfigs(connect('root').connection, ['authorizer.class.name'])).keys(),
  ]).toEqual(['authorizer.class.name'])
})

it('says so if the cluster has no authorizer', async () => {
  const { admin } = await startAdmin()
  await expect(admin.describeAcls()).rejects.toThrow('the cluster has no authorizer')
})

it('sets both mechanisms of a user in one call, and deletes one', async () => {
  const { admin } = connect('root')
  const sha256 = { user: 'eve', mechanism: 'scram-sha-256' }
  const sha512 = { user: 'eve', mechanism: 'scram-sha-512' }
  await admin.setCredentials([
    { ...sha256, password: 'one' },
    { ...sha512, password: 'two', iterations: 5_000 },
  ])
  expect(await admin.describeCredentials({ user: 'eve' })).toEqual([
    { ...sha256, iterations: 4_096 },
    { ...sha512, iterations: 5_000 },
  ])
  expect(await connect('eve', 'one').admin.listTopics()).toEqual([])

  await admin.deleteCredentials([sha256])
  await expect(connect('eve', 'one').admin.listTopics()).rejects.toMatchObject({
    code: 'SASL_AUTHENTICATION_FAILED',
    retriable: false,
  })
  await expect(admin.deleteCredentials([sha256])).rejects.toMatchObject({
    code: 'RESOURCE_NOT_FOUND',
    failed: [{ item: sha256 }],
  })
  expect(await admin.describeCredentials({ user: 'nobody' })).toEqual([])
  expect((await admin.describeCredentials()).map(({ user }) => user)).toEqual(
    expect.arrayContaining(['ada', 'eve', 'root']),
  )
})

it('creates, describes, renews and expires tokens', async () => {
  const { admin } = connect('root')
  const own = await admin.createDelegationToken()
  const token = await admin.createDelegationToken({
    owner: 'User:ada',
    renewers: ['User:bob'],
    maxLifetimeMs: 600_000,
  })
  expect(own).toMatchObject({ owner: 'User:root', requester: 'User:root', renewers: [] })
  expect(token).toMatchObject({
    owner: 'User:ada',
    requester: 'User:root',
    renewers: ['User:bob'],
    maxExpiresMs: token.issuedMs + 600_000,
  })
  expect(await admin.describeDelegationTokens({ owners: ['User:ada'] })).toEqual([token])
  expect(await admin.describeDelegationTokens()).toHaveLength(2)

  const delegate = connect(token.tokenId, token.hmac, { tokenAuth: true }).admin
  await expect(delegate.createDelegationToken()).rejects.toThrow('log in with SASL or a client certificate')
  await expect(admin.renewDelegationToken(token.hmac)).rejects.toThrow(
    "only the token's owner and its renewers",
  )
  const owner = connect('ada').admin
  expect(await owner.renewDelegationToken(token.hmac)).toBe(token.maxExpiresMs)
  expect(await owner.renewDelegationToken(token.hmac, { periodMs: 100_000 })).toBeLessThan(token.maxExpiresMs)
  await owner.expireDelegationToken(token.hmac)
  await expect(admin.renewDelegationToken(token.hmac)).rejects.toMatchObject({
    code: 'DELEGATION_TOKEN_NOT_FOUND',
  })
})

it('refuses a token for another user if the broker would ignore the owner', async () => {
  const old = {
    connection: async () => ({ host: 'old', port: 9092, versionOf: () => 2 }),
    request: () => Promise.reject(new Error('sent')),
  }
  await expect(createToken(old, { owner: 'User:ada' })).rejects.toThrow(
    'old:9092 does not support tokens for other users',
  )
  await expect(createToken(old, {})).rejects.toThrow('sent')
})
