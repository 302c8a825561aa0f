/** The security options of a test cluster, and what a client needs to connect to it. */

export type AclOperation =
  | 'ALL'
  | 'READ'
  | 'WRITE'
  | 'CREATE'
  | 'DELETE'
  | 'ALTER'
  | 'DESCRIBE'
  | 'CLUSTER_ACTION'
  | 'DESCRIBE_CONFIGS'
  | 'ALTER_CONFIGS'
  | 'IDEMPOTENT_WRITE'

/** Allows or denies operations on each of the named resources. */
export interface AclOptions {
  /** A user name, or `*` for every user. */
  readonly user: string
  readonly allow?: readonly AclOperation[]
  readonly deny?: readonly AclOperation[]
  /** A name, or `*` for all. */
  readonly topic?: string
  readonly group?: string
  readonly transactionalId?: string
  readonly cluster?: boolean
  /** Treats the names as prefixes. */
  readonly prefixed?: boolean
}

export interface SecurityOptions {
  /** Serves TLS, with a certificate from an authority that only this cluster uses. */
  readonly tls?: boolean
  /** Passwords by user name. Clients must then log in, with PLAIN or SCRAM. */
  readonly users?: Readonly<Record<string, string>>
  /** Enables the authorizer, which denies whatever these do not allow. Clients must then log in. */
  readonly acls?: readonly AclOptions[]
}

export type PasswordMechanism = 'plain' | 'scram-sha-256' | 'scram-sha-512'

/** A union with one member per mechanism, which is what the types of kafkajs require. */
export type PasswordLogin = {
  [Mechanism in PasswordMechanism]: { mechanism: Mechanism; username: string; password: string }
}[PasswordMechanism]

/** Can be passed to kafkajs's `new Kafka()`. */
export interface ClientOptions {
  brokers: string[]
  /** `ca` is PEM. */
  ssl?: { ca: string }
  sasl?: PasswordLogin
}
