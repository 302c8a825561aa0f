/** Lists the dead letters that have been sent, and sends others again. */
import { fetchSentOffsets } from '../../../admin-tools/dead-letters/letters.ts'
import { resend, resendEdited } from '../../../admin-tools/dead-letters/resend.ts'
import {
  describeResend,
  planResend,
  sendCountOf,
  settledCountOf,
} from '../../../admin-tools/dead-letters/resend-plan.ts'
import type { ResendRequest } from '../../../admin-tools/dead-letters/triage.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import type { ResendInput } from '../api/records.ts'
import { attempt } from '../errors.ts'
import { PayloadEncoder } from '../records/payload-encoder.ts'
import { encodeContents } from './records.ts'
import type { AddEndpoint, Call } from './router.ts'
import type { ScanServices } from './scans.ts'

export function addDeadLetterRoutes(
  add: AddEndpoint,
  { slots, masks, registry }: ScanServices,
  guard: SubjectGuard | null,
): void {
  async function withRequest<Result>(
    { input, session }: Call<ResendInput>,
    work: (request: ResendRequest) => Promise<Result>,
  ): Promise<Result> {
    const { topic, topicId, to, letters } = input
    const positions = letters?.split(',').map((text) => {
      const [partition = 0, offset = 0] = text.split('-').map(Number)
      return { partition, offset }
    })
    // A letter has the masks of its own topic and of its source.
    const checkTarget: ResendRequest['checkTarget'] = (target, { failure }) => {
      if (masks.some(({ covers }) => (covers(topic) || covers(failure?.topic ?? topic)) && !covers(target)))
        throw new HttpError(403, `${topic} has masked fields, which ${target} would show.`)
    }

    const slot = slots.take(session, false)
    return work({ topic, topicId, to, positions, checkTarget, signal: session.ended }).finally(() =>
      slot.close(),
    )
  }

  add('dead-letters/sent', ({ admin, input }) =>
    attempt(
      fetchSentOffsets(admin, input.topic).then((marks) =>
        [...marks].flatMap(([partition, { ranges }]) =>
          ranges.map(([from, to]) => ({ partition, from, to })),
        ),
      ),
    ),
  )
  add('dead-letters/replace', async (call) => {
    const encoder = new PayloadEncoder(registry)
    const edit = await encodeContents(call, encoder, guard)
    await withRequest(call, (request) => resendEdited(call.session.client, request, call.input.letter, edit))
    return { warnings: [...encoder.warnings] }
  })
  add('dead-letters/plan', async (call) => {
    const { client, cluster } = call.session
    const plan = await withRequest(call, (request) => planResend(client, cluster, request))
    return {
      count: settledCountOf(plan),
      sendCount: sendCountOf(plan),
      preview: describeResend(plan),
      ends: plan.ends,
    }
  })
  add('dead-letters/resend', async (call) => {
    let count = 0
    await withRequest(call, (request) =>
      resend(call.session.client, { ...request, ends: call.input.ends }, (sent) => (count += sent)),
    )
    return { count }
  })
}
