/** The findings of doctor that need TLS, logins or real files. */
import { readFileSync, writeFileSync } from 'node:fs'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import type { Case } from '../follow.ts'

const DAY_MS = 86_400_000
const SUPER_USERS = 'User:admin;User:sluice-services;User:CN=sluice-node'

function insecure(covers: string, configs, finding: RegExp, remedy: RegExp, corrected): Case {
  return {
    covers: [covers],
    on: ['secured'],
    cause: (stage) => stage.configure([2], configs),
    report: 'doctor',
    finding,
    remedy,
    follow: (stage) => stage.configure([2], corrected),
  }
}

/** Returns the previous key store. */
function replaceCertificate(stage, authority, nowMs: number): string {
  const path = stage.path('node-2/node.pem')
  const previous = readFileSync(path, 'utf8')
  const hosts = ['sluice-2', 'localhost', '127.0.0.1', '::1']
  const { key, certificate } = issueCertificate(authority, { name: 'sluice-node', hosts, nowMs })
  writeFileSync(path, key + certificate)
  return previous
}

/** `doctor --set` in a container judges the node's config with these changes. */
function offline(covers: string, config: string, finding: RegExp, remedy: RegExp, follow, on?): Case {
  return {
    covers: [covers],
    on: on ?? ['compose', 'secured'],
    cause: async () => ({ config }),
    report: (stage, state) => stage.exec(2, ['sluice', 'doctor', '--set', state.config]),
    finding,
    remedy,
    follow: async (stage, _, state) => follow(stage, state),
  }
}

export const composeCases: Record<string, Case> = {
  'a plaintext listener': insecure(
    'has no ${missing',
    { 'listener.security.protocol.map': 'INSIDE:PLAINTEXT,CLIENT:SASL_SSL,REPLICATION:SSL,CONTROLLER:SSL' },
    /Listener INSIDE has no encryption/,
    /^Use SASL_SSL/,
    { 'listener.security.protocol.map': 'INSIDE:SASL_SSL,CLIENT:SASL_SSL,REPLICATION:SSL,CONTROLLER:SSL' },
  ),
  'a quorum that accepts plaintext': insecure(
    'does not authenticate its peers',
    { 'controller.quorum.tls.mode': 'prefer', 'security.downgrade.enable': 'true' },
    /does not authenticate its peers/,
    /remove controller.quorum.tls.mode/,
    { 'controller.quorum.tls.mode': null, 'security.downgrade.enable': null },
  ),
  'no authorizer': insecure(
    'There is no authorizer',
    { 'authorizer.class.name': null, 'super.users': null, 'security.downgrade.enable': 'true' },
    /There is no authorizer/,
    /nodes and an administrator in super.users.*set authorizer.class.name/,
    {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': SUPER_USERS,
      'security.downgrade.enable': null,
    },
  ),
  'access without an ACL': insecure(
    'has no ACL',
    { 'allow.everyone.if.no.acl.found': 'true' },
    /has no ACL/,
    /remove allow.everyone.if.no.acl.found/,
    {
      'allow.everyone.if.no.acl.found': null,
    },
  ),
  'an anonymous super user': insecure(
    'without a login',
    { 'super.users': `${SUPER_USERS};User:ANONYMOUS` },
    /without a login/,
    /remove User:ANONYMOUS from super.users/,
    {
      'super.users': SUPER_USERS,
    },
  ),
  'a certificate from another authority': {
    covers: ['refused its new TLS stores'],
    on: ['secured'],
    cause: async (stage) =>
      replaceCertificate(stage, createAuthority({ name: 'other', nowMs: stage.nowMs }), stage.nowMs),
    report: 'doctor',
    finding: /refused its new TLS stores/,
    remedy: /^Put the previous files back/,
    async follow(stage, _, previous) {
      // Clients must still trust the node.
      await stage.connect().connection(2)
      writeFileSync(stage.path('node-2/node.pem'), previous)
    },
  },
  'a certificate that expires': {
    covers: ['sluice security renew'],
    on: ['secured'],
    async cause(stage) {
      const [key, certificate] = ['ca.key', 'ca.pem'].map((name) => readFileSync(stage.path(name), 'utf8'))
      replaceCertificate(stage, { key, certificate }, stage.nowMs - 360 * DAY_MS)
    },
    report: 'doctor',
    finding: /certificate .* expires at/,
    remedy: /from (sluice security renew)\. No restart/,
    follow: (stage, [command]) => stage.run(command),
  },

  'voters on one host, in a config': offline(
    'Give each voter',
    'controller.quorum.voters=1@sluice-2:1,2@sluice-2:9192,3@sluice-3:9192',
    /Several voters/,
    /^Give each voter its own machine/,
    (_, state) => Object.assign(state, { config: state.config.replace('1@sluice-2', '1@sluice-1') }),
  ),
  'a directory that the node cannot write': offline(
    'cannot write to',
    'log.dirs=/var/lib/other',
    /cannot write to/,
    /^Create the directory, and give it to the user/,
    (stage) => stage.exec(2, ['install', '-d', '-o', 'node', '/var/lib/other'], 'root'),
  ),
  'a key store that the node would refuse': offline(
    'REFUSED',
    'ssl.keystore.location=/etc/sluice/ca.pem',
    /^ERROR certificates/,
    /^Correct it/,
    (_, state) => Object.assign(state, { config: 'ssl.keystore.location=/etc/sluice/node.pem' }),
    ['secured'],
  ),
}
