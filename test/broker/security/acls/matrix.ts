/** Sends each row's request in every version: without rights, with exactly its rights, and with a DENY of each. */

import { randomUUID } from 'node:crypto'
import type { Acl } from '../../../../src/coordination/acls/acl.ts'
import { errorName } from '../../../../src/protocol/errors.ts'
import { addPartitionsToTxn } from '../../../../src/protocol/messages/add-partitions-to-txn.ts'
import { apiVersions } from '../../../../src/protocol/messages/api-versions.ts'
import { findCoordinator } from '../../../../src/protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../../src/protocol/messages/init-producer-id.ts'
import { offsetCommit } from '../../../../src/protocol/messages/offset-commit.ts'
import { saslAuthenticate } from '../../../../src/protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../../src/protocol/messages/sasl-handshake.ts'
import { isStruct, type Outcome, type Struct } from '../../../differential/wire.ts'
import { type Fixture, FRESH_PREFIX, GROUP, OPEN_TRANSACTION, OTHER_TOPIC, type Row, TOPIC } from './row.ts'
import { clusterRows } from './rows/cluster.ts'
import { groupRows } from './rows/groups.ts'
import { recordRows } from './rows/records.ts'
import { shareRows } from './rows/share.ts'
import { shareGroupRows } from './rows/share-groups.ts'
import { streamsGroupRows } from './rows/streams-groups.ts'
import { tokenRows } from './rows/tokens.ts'
import { topicRows } from './rows/topics.ts'
import { transactionRows } from './rows/transactions.ts'
import { aclOf, Session, soon } from './session.ts'

export const rows: readonly Row[] = [
  ...recordRows,
  ...topicRows,
  ...groupRows,
  ...transactionRows,
  ...clusterRows,
  ...shareGroupRows,
  ...streamsGroupRows,
  ...shareRows,
  ...tokenRows,
]

export function titleOf({ api, title }: Row): string {
  return title === undefined ? api.name : `${api.name} ${title}`
}

export interface Cell {
  readonly situation: string
  readonly version: number
  readonly expected: string
  readonly actual: string
  readonly response: Outcome
}

function situationsOf({
  needs,
  allowed = 'allowed',
  withoutRights,
}: Row): { situation: string; acls: Acl[]; expected: string }[] {
  const exact = needs.map((need) => aclOf(need))
  return [
    { situation: 'no rights', acls: [], expected: withoutRights ?? needs[0]?.denied ?? allowed },
    { situation: 'exact rights', acls: exact, expected: allowed },
    ...needs.map((need) => ({
      situation: `DENY ${need.operation} on ${need.resourceType}`,
      acls: [...exact, aclOf(need, 'DENY')],
      expected: need.denied,
    })),
  ]
}

function errorCodesIn(value: unknown): number[] {
  if (Array.isArray(value)) return value.flatMap(errorCodesIn)
  if (!isStruct(value)) return []
  return Object.entries(value).flatMap(([name, inner]) =>
    /errorCode$/i.test(name) ? [Number(inner)] : errorCodesIn(inner),
  )
}

function outcomeOf({ judges, shows }: Row, response: Outcome, version: number): string {
  if (typeof response === 'string') return response
  if ('undecodable' in response) return 'undecodable'
  const denials = errorCodesIn(judges === undefined ? response : judges(response)).flatMap(
    (code) => /^(.*)_AUTHORIZATION_FAILED$/.exec(errorName(code))?.[1] ?? [],
  )
  return `${[...new Set(denials)].sort().join('+') || 'allowed'} ${shows?.(response, version) ?? ''}`.trim()
}

/** Creates the topics, the group and the transaction that the rows name. */
async function createFixture(admin: Session): Promise<Fixture> {
  const [topicId, otherTopicId] = [await admin.createTopic(TOPIC), await admin.createTopic(OTHER_TOPIC)]
  const isOk = (response: unknown): boolean => errorCodesIn(response).every((code) => code === 0)
  for (const keyType of [0, 1])
    await soon('a coordinator', async () =>
      isOk(await admin.send(findCoordinator, 3, { key: GROUP, keyType })),
    )
  const partitions = [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }]
  const topics = [TOPIC, OTHER_TOPIC].map((name) => ({ name, partitions }))
  await soon('an offset commit', async () =>
    isOk(await admin.send(offsetCommit, 8, { groupId: GROUP, memberId: '', topics })),
  )
  const { producerId, producerEpoch } = await soon('a producer id', async () => {
    const response = await admin.send(initProducerId, 4, {
      transactionalId: OPEN_TRANSACTION,
      transactionTimeoutMs: 600_000,
    })
    return isOk(response) && response
  })
  const transaction = {
    v3AndBelowTransactionalId: OPEN_TRANSACTION,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: topics.map(({ name }) => ({ name, partitions: [0] })),
  }
  await soon('a transaction', async () => isOk(await admin.send(addPartitionsToTxn, 3, transaction)))
  return { admin, topicId, otherTopicId, freshName: () => FRESH_PREFIX + randomUUID() }
}

/** Where `alice` connects, and the ApiVersions request with which she begins. */
interface Entry {
  readonly address: string
  readonly handshake?: object
}

export class Matrix {
  readonly #entry: Entry
  readonly #fixture: Fixture
  readonly advertised: ReadonlyMap<number, { readonly minVersion: number; readonly maxVersion: number }>

  private constructor(entry: Entry, fixture: Fixture, advertised: Matrix['advertised']) {
    this.#entry = entry
    this.#fixture = fixture
    this.advertised = advertised
  }

  /** `address` is a SASL_PLAINTEXT listener with the PLAIN users `admin`, a super user, and `alice`. */
  static async open(address: string, entry: Entry = { address }): Promise<Matrix> {
    const admin = await Session.logIn(address, 'admin')
    using probe = new Session(entry.address)
    const { apiKeys } = await probe.send(apiVersions, entry.handshake ? 3 : 0, entry.handshake ?? {})
    return new Matrix(entry, await createFixture(admin), new Map(apiKeys.map((one) => [one.apiKey, one])))
  }

  async run(row: Row): Promise<Cell[]> {
    const cells: Cell[] = []
    for (const { situation, acls, expected } of situationsOf(row)) {
      await this.#fixture.admin.setAcls(acls)
      using user = await Session.logIn(this.#entry.address, 'alice', this.#entry.handshake)
      for (const version of this.versionsOf(row)) {
        const request = { api: row.api, version, body: (await row.request(version, this.#fixture)) as Struct }
        using newcomer = row.isLogin ? new Session(this.#entry.address) : null
        if (row.api.key === saslAuthenticate.key)
          await newcomer?.send(saslHandshake, 1, { mechanism: 'PLAIN' })
        const response = await (newcomer ?? user).wire.send(request)
        cells.push({ situation, version, expected, actual: outcomeOf(row, response, version), response })
      }
    }
    return cells
  }

  versionsOf({ api, since = 0, until = Number.POSITIVE_INFINITY }: Row): number[] {
    const { minVersion = 0, maxVersion = -1 } = this.advertised.get(api.key) ?? {}
    const min = Math.max(since, minVersion, api.versions.min)
    const max = Math.min(until, maxVersion, api.versions.max)
    return Array.from({ length: max - min + 1 }, (_, index) => min + index)
  }

  close(): void {
    this.#fixture.admin.wire.close()
  }
}
