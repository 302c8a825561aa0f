/**
 * VerifyReplica (1011), DigestReplica (1012) and DiscardCorrupt (1013).
 *
 * All need ALTER on the cluster, because a check reads the disk outside the fetch quotas and starts repairs. A broker that compares
 * its replica has CLUSTER_ACTION instead.
 */
import { CLUSTER_NAME, type Operation } from '../../coordination/acls/acl.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  digestReplica,
  discardCorrupt,
  NO_SEGMENT,
  verifyReplica,
} from '../../protocol/extensions/verification.ts'
import type { Input } from '../../protocol/schema/field.ts'
import type { Partition } from '../partitions/partition.ts'
import { scrubLimits } from '../scrub/limits.ts'
import { digestLog, mayBeCompacted } from '../scrub/log-digest.ts'
import {
  type Access,
  allOf,
  dependsOn,
  needsAllTopics,
  needsNamedRight,
  publicAccess,
} from './common/access.ts'
import { type Call, replyAsync, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'

interface ReplicaRequest {
  readonly topic: string
  readonly partition: number
}

interface Result {
  readonly throttleTimeMs: number
  readonly errorCode: number
  readonly errorMessage: string | null
}

export function verificationError(_request: unknown, code: number, errorMessage: string | null): Result {
  return { throttleTimeMs: 0, errorCode: code, errorMessage }
}

const OK = verificationError(null, errorCode.NONE, null)
const INVALID_OFFSET = verificationError(null, errorCode.INVALID_REQUEST, 'The offsets are not valid.')
const INTERRUPTED = verificationError(
  null,
  errorCode.KAFKA_STORAGE_ERROR,
  'The log changed during the check, or could not be read.',
)

const isOffset = (value: number): boolean => Number.isSafeInteger(value) && value >= 0

function needsOperator<Request extends ReplicaRequest>(onTopic: Operation): Access<Request, Result> {
  return allOf<Request, Result>(
    needsNamedRight('ALTER', verificationError),
    needsAllTopics(onTopic, ({ topic }) => [topic], verificationError),
  )
}

function needsOperatorOrBroker<Request extends ReplicaRequest>(): Access<Request, Result> {
  return dependsOn((_request, permissions) =>
    permissions.allows('CLUSTER_ACTION', 'Cluster', CLUSTER_NAME)
      ? publicAccess()
      : needsOperator('DESCRIBE'),
  )
}

async function withReplica<Response>(
  { partitions }: BrokerServices,
  request: ReplicaRequest,
  work: (partition: Partition) => Promise<Response>,
): Promise<Response | Result> {
  const partition = partitions.byName(request.topic, request.partition)
  return typeof partition === 'number' ? verificationError(request, partition, null) : work(partition)
}

/** Limits the reads in flight, however many clients verify at once. */
async function readReplica<Response>(
  { broker, connection }: Call<never>,
  request: ReplicaRequest,
  work: (partition: Partition) => Promise<Response>,
): Promise<Response | Result> {
  await new Promise<void>((resolve) => broker.verificationSlots.acquire(resolve))
  try {
    return connection.closed ? INTERRUPTED : await withReplica(broker, request, work)
  } finally {
    broker.verificationSlots.release()
  }
}

function describeReplica(
  { repairs, logs }: BrokerServices,
  { topic, index, log }: Partition,
): Input<typeof verifyReplica.response> {
  return {
    ...OK,
    logStartOffset: log.logStartOffset,
    highWatermark: log.highWatermark,
    logEndOffset: log.logEndOffset,
    isCompacted: mayBeCompacted(logs, log),
    corruptions: repairs.corruptions
      .filter((one) => one.topic === topic && one.partition === index)
      .slice(0, scrubLimits.listedRangesMax),
  }
}

const verifyReplicaHandler = serve(verifyReplica, needsOperatorOrBroker(), (request, call) => {
  const { broker, connection } = call
  const check = async (partition: Partition): Promise<Input<typeof verifyReplica.response>> => {
    const checked = await partition.log.integrity.checkSegment(request.offset, async () => !connection.closed)
    if (checked === null) return INTERRUPTED
    return {
      ...describeReplica(broker, partition),
      checkedBytes: checked.sizeBytes,
      nextOffset: checked.isLast ? NO_SEGMENT : checked.nextOffset,
      found: checked.ranges.slice(0, scrubLimits.listedRangesMax),
    }
  }

  if (isOffset(request.offset)) replyAsync(call, readReplica(call, request, check))
  else if (request.offset !== NO_SEGMENT) call.reply(INVALID_OFFSET)
  else
    replyAsync(
      call,
      withReplica(broker, request, async (partition) => describeReplica(broker, partition)),
    )
})

const digestReplicaHandler = serve(digestReplica, needsOperatorOrBroker(), (request, call) => {
  const digest = async ({ log }: Partition): Promise<Input<typeof digestReplica.response>> => {
    const found = await digestLog(log, request)
    if (!found.ok) return verificationError(request, found.errorCode, found.message)
    return { ...OK, ...found, batches: request.listsBatches ? found.batches : [] }
  }

  const { fromOffset, toOffset } = request
  if (isOffset(fromOffset) && isOffset(toOffset) && fromOffset < toOffset)
    replyAsync(call, readReplica(call, request, digest))
  else call.reply(INVALID_OFFSET)
})

const discardCorruptHandler = serve(discardCorrupt, needsOperator('DELETE'), (request, call) => {
  const options = { execute: !request.validateOnly, ignoresUnreachable: request.ignoresUnreachable }
  const discard = async (partition: Partition): Promise<Input<typeof discardCorrupt.response>> => {
    const { error, ...outcome } = await call.broker.repairs.discard(partition, options)
    return { ...OK, ...outcome, problem: error }
  }
  replyAsync(call, withReplica(call.broker, request, discard))
})

export const verificationHandlers = [verifyReplicaHandler, digestReplicaHandler, discardCorruptHandler]
