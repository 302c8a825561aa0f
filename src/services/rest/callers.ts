/**
 * Gives each request a Kafka client.
 *
 * If the cluster has SASL, the caller's Basic or bearer credentials log in to it, so its ACLs decide. The proxy's own login is used
 * only if the operator sets `authentication.method` to something other than KAFKA.
 */
import type { Producer, ProducerOptions } from '../../client/index.ts'
import { credentialsOf } from '../common/http/authentication.ts'
import { KafkaLogins, type Lease, Login, type PasswordMechanism } from '../common/security/logins.ts'
import type { KafkaConnection } from '../common/service.ts'
import type { ServiceWorld } from '../common/world.ts'

export interface KafkaAccess {
  /** It has no login if `callerMechanism` is set. */
  readonly connection: KafkaConnection
  /** The mechanism for callers' passwords, or null if all callers share the proxy's connection. */
  readonly callerMechanism: PasswordMechanism | null
  readonly producer: ProducerOptions
}

const CLIENT_ID = 'sluice-rest'

export class Caller extends Login {
  readonly producer: Producer

  constructor(world: ServiceWorld, connection: KafkaConnection, identity: string, producer: ProducerOptions) {
    super(world, connection, identity, CLIENT_ID)
    this.producer = this.client.producer(producer)
  }
}

export interface Callers {
  acquire(authorization: string | undefined): Promise<Lease<Caller>>
  close(): Promise<void>
}

export function openCallers(
  { connection, callerMechanism, producer }: KafkaAccess,
  world: ServiceWorld,
): Callers {
  const open = (own: KafkaConnection, identity: string): Caller => new Caller(world, own, identity, producer)
  if (callerMechanism === null) {
    const login = open(connection, '')
    return { acquire: async () => ({ login, release() {} }), close: () => login.close() }
  }

  const logins = new KafkaLogins(world, { connection, mechanism: callerMechanism, open })
  return {
    acquire: (authorization) => logins.acquire(credentialsOf(authorization)),
    close: () => logins.close(),
  }
}
