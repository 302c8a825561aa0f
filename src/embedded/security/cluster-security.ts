/** Turns the security options of a test cluster into broker configs, users and ACLs. */
import { Admin, brokerError, type Cluster, nameOfMechanism } from '../../client/internal.ts'
import { CLUSTER_NAME, WILDCARD } from '../../coordination/acls/acl.ts'
import { STANDARD_AUTHORIZER } from '../../coordination/configs/authorizer-config.ts'
import { aclOperation, aclPatternType, aclPermission, aclResourceType } from '../../protocol/acl-codes.ts'
import { type CreateAclsRequestInput, createAcls } from '../../protocol/messages/create-acls.ts'
import { scramMechanisms } from '../../protocol/scram-mechanisms.ts'
import type { Random } from '../../runtime/random.ts'
import type { SecurityProtocol } from '../../security/security-protocol.ts'
import { createAuthority, issueCertificate } from '../../security/tls/certificates.ts'
import type { AclOptions, ClientOptions, PasswordMechanism, SecurityOptions } from './security-options.ts'

type Configs = Readonly<Record<string, string>>

/** The super user as which the brokers and the cluster's own client log in. */
const SUPER_USER = 'sluice'

const PASSWORD_BYTES = 18
/** Long enough for any `advance`. */
const CERTIFICATE_DAYS = 36_500

export class ClusterSecurity {
  /** Also the name of the client listener. */
  readonly protocol: SecurityProtocol
  /** Null without SASL. */
  readonly #passwords: ReadonlyMap<string, string> | null
  readonly #acls: readonly AclOptions[] | undefined
  readonly #tls: { readonly ca: string; readonly certificate: string; readonly key: string } | null = null

  constructor({ tls = false, users, acls }: SecurityOptions, random: Random, nowMs: number) {
    const hasSasl = users !== undefined || acls !== undefined
    const superUser = { [SUPER_USER]: random.bytes(PASSWORD_BYTES).toString('hex') }
    this.#passwords = hasSasl ? new Map(Object.entries({ ...superUser, ...users })) : null
    this.#acls = acls
    const transport = tls ? 'SSL' : 'PLAINTEXT'
    this.protocol = hasSasl ? `SASL_${transport}` : transport
    if (!tls) return
    const validity = { nowMs, validDays: CERTIFICATE_DAYS }
    const authority = createAuthority({ name: 'Sluice test CA', ...validity })
    const hosts = ['127.0.0.1', 'localhost']
    this.#tls = {
      ca: authority.certificate,
      ...issueCertificate(authority, { name: 'localhost', hosts, ...validity }),
    }
  }

  get hasUsers(): boolean {
    return this.#passwords !== null
  }

  /** Adds the security configs to a test's own, which take precedence. */
  brokerConfigs(own: Configs): Configs {
    if (this.protocol === 'PLAINTEXT') return own
    return {
      'inter.broker.listener.name': this.protocol,
      ...(this.#tls && {
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.key': this.#tls.key,
        'ssl.keystore.certificate.chain': this.#tls.certificate,
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.certificates': this.#tls.ca,
      }),
      ...(this.#passwords && {
        'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
        'sasl.mechanism.inter.broker.protocol': 'PLAIN',
        [`listener.name.${this.protocol.toLowerCase()}.plain.sasl.jaas.config`]: plainLoginModule(
          this.#passwords,
        ),
      }),
      ...own,
      ...(this.#acls && {
        'authorizer.class.name': STANDARD_AUTHORIZER,
        'super.users': `User:${SUPER_USER};${own['super.users'] ?? ''}`,
      }),
    }
  }

  clientOptions(user: string | undefined, mechanism: PasswordMechanism): Omit<ClientOptions, 'brokers'> {
    const ssl = this.#tls && { ssl: { ca: this.#tls.ca } }
    if (this.#passwords === null && user === undefined) return { ...ssl }
    const username = user ?? SUPER_USER
    const password = this.#passwords?.get(username)
    if (password === undefined)
      throw new RangeError(`there is no user ${username}; add it to the option users`)
    return { ...ssl, sasl: { mechanism, username, password } }
  }

  /** `client` must log in with PLAIN, which works before the SCRAM credentials exist. */
  async createUsersAndAcls(client: Cluster): Promise<void> {
    const credentials = [...(this.#passwords ?? [])].flatMap(([user, password]) =>
      scramMechanisms.map((mechanism) => ({ user, password, mechanism: nameOfMechanism(mechanism) })),
    )
    // A request may name a user only once.
    await Promise.all(credentials.map((credential) => new Admin(client).setCredentials([credential])))
    const creations = this.#acls?.flatMap(aclCreations) ?? []
    if (creations.length === 0) return
    await client.retrying(async () => {
      const { results } = await client.request(null, createAcls, { creations })
      const failed = results.find(({ errorCode }) => errorCode !== 0)
      if (failed !== undefined) throw brokerError(failed.errorCode, 'options.acls', failed.errorMessage)
    })
  }
}

function plainLoginModule(passwords: ReadonlyMap<string, string>): string {
  // Octal escapes keep quotes and line breaks inside the string, and keep `$` from starting a placeholder.
  const quote = (text: string): string =>
    `"${text.replace(/["\\$\r\n]/g, (character) => `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`)}"`
  const options = [
    ['username', SUPER_USER],
    ['password', passwords.get(SUPER_USER) ?? ''],
    ...[...passwords].map(([user, password]) => [`user_${user}`, password]),
  ]
  return `PlainLoginModule required ${options.map((option) => option.map(quote).join('=')).join(' ')};`
}

function aclCreations(acl: AclOptions): CreateAclsRequestInput['creations'] {
  const pattern = acl.prefixed ? aclPatternType.PREFIXED : aclPatternType.LITERAL
  const resources = [
    [aclResourceType.Topic, acl.topic, pattern],
    [aclResourceType.Group, acl.group, pattern],
    [aclResourceType.TransactionalId, acl.transactionalId, pattern],
    [aclResourceType.Cluster, acl.cluster ? CLUSTER_NAME : undefined, aclPatternType.LITERAL],
  ] as const
  const entries = [
    ...(acl.allow ?? []).map((name) => ({
      operation: aclOperation[name],
      permissionType: aclPermission.ALLOW,
    })),
    ...(acl.deny ?? []).map((name) => ({
      operation: aclOperation[name],
      permissionType: aclPermission.DENY,
    })),
  ]
  return resources.flatMap(([resourceType, resourceName, resourcePatternType]) =>
    resourceName === undefined
      ? []
      : entries.map((entry) => ({
          resourceType,
          resourceName,
          resourcePatternType,
          principal: `User:${acl.user}`,
          host: WILDCARD,
          ...entry,
        })),
  )
}
