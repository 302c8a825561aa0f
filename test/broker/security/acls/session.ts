/** A logged-in connection that sends typed requests, and an administrator who sets the ACLs of the user under test. */

import type { Acl, ResourceType } from '../../../../src/coordination/acls/acl.ts'
import { everyAcl } from '../../../../src/coordination/acls/acl-filter.ts'
import {
  aclOperation,
  aclPatternType,
  aclPermission,
  aclResourceType,
} from '../../../../src/protocol/acl-codes.ts'
import { apiVersions } from '../../../../src/protocol/messages/api-versions.ts'
import { createAcls } from '../../../../src/protocol/messages/create-acls.ts'
import { createTopics } from '../../../../src/protocol/messages/create-topics.ts'
import { deleteAcls } from '../../../../src/protocol/messages/delete-acls.ts'
import { describeAcls } from '../../../../src/protocol/messages/describe-acls.ts'
import { metadata } from '../../../../src/protocol/messages/metadata.ts'
import { saslAuthenticate } from '../../../../src/protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../../src/protocol/messages/sasl-handshake.ts'
import type { Fields, StructInput, StructValue } from '../../../../src/protocol/schema/field.ts'
import type { Api } from '../../../../src/protocol/schema/message.ts'
import { type Struct, Wire } from '../../../differential/wire.ts'
import { type Check, until } from '../../../support/wait.ts'

export const USER = 'User:alice'

/** Polls often, because each of the many cases waits several times. */
export const soon = <T>(what: string, check: Check<T>) => until(what, 20_000, check, 5)

export interface Right {
  readonly operation: keyof typeof aclOperation
  readonly resourceType: ResourceType
  /** A trailing `-` makes it a prefix. */
  readonly name: string
}

export function aclOf({ operation, resourceType, name }: Right, permission: 'ALLOW' | 'DENY' = 'ALLOW'): Acl {
  return {
    resourceType: aclResourceType[resourceType],
    resourceName: name,
    patternType: name.endsWith('-') ? aclPatternType.PREFIXED : aclPatternType.LITERAL,
    principal: USER,
    host: '*',
    operation: aclOperation[operation],
    permissionType: aclPermission[permission],
  }
}

export class Session {
  readonly wire: Wire

  constructor(address: string) {
    this.wire = new Wire(address)
  }

  /** With SASL/PLAIN. The password is the user's name. */
  static async logIn(address: string, user: string, handshake?: object): Promise<Session> {
    const session = new Session(address)
    if (handshake) await session.send(apiVersions, 3, handshake)
    await session.send(saslHandshake, 1, { mechanism: 'PLAIN' })
    const login = await session.send(saslAuthenticate, 2, { authBytes: Buffer.from(`\0${user}\0${user}`) })
    if (login.errorCode !== 0) throw new Error(`${user} cannot log in: ${login.errorMessage}`)
    return session
  }

  async send<Q extends Fields, R extends Fields>(
    api: Api<Q, R>,
    version: number,
    body: StructInput<Q>,
  ): Promise<StructValue<R>> {
    const outcome = await this.wire.send({ api: api as unknown as Api, version, body: body as Struct })
    if (typeof outcome === 'string') throw new Error(`${api.name} version ${version}: ${outcome}`)
    return outcome as StructValue<R>
  }

  /** Replaces the ACLs of `USER`. Kafka responds before its brokers enforce a change, so this polls. */
  async setAcls(acls: readonly Acl[]): Promise<void> {
    const filter = { ...everyAcl, principalFilter: USER }
    const hasCount = async (count: number): Promise<boolean> =>
      (await this.send(describeAcls, 3, filter)).resources.flatMap((resource) => resource.acls).length ===
      count
    await this.send(deleteAcls, 3, { filters: [filter] })
    await soon('the ACLs to be deleted', () => hasCount(0))
    if (acls.length === 0) return
    await this.send(createAcls, 3, {
      creations: acls.map((acl) => ({ ...acl, resourcePatternType: acl.patternType })),
    })
    await soon('the ACLs to be created', () => hasCount(acls.length))
  }

  /** Returns the topic's id. */
  async createTopic(name: string): Promise<string> {
    await this.send(createTopics, 7, {
      topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 10_000,
    })
    return soon(`topic ${name}`, async () => {
      const [topic] = (
        await this.send(metadata, 12, {
          topics: [{ name }],
          allowAutoTopicCreation: false,
          includeTopicAuthorizedOperations: false,
        })
      ).topics
      return topic?.errorCode === 0 && topic.topicId
    })
  }

  [Symbol.dispose](): void {
    this.wire.close()
  }
}
