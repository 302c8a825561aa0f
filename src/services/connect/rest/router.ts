/** Lets any worker take any request: reads wait for the config topic, and writes go to the leader. */
import type { FastifyInstance } from 'fastify'
import { reportedElsewhere } from '../../../common/errors.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { Routes } from '../../common/http/api/routes.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Forwarder } from '../../common/http/forward.ts'
import { LeaderRouter } from '../../common/http/leader-router.ts'
import { printExactJson } from '../converters/exact-json.ts'
import type { Assignment } from '../runtime/worker.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'

export interface Router {
  /** For any user. */
  readonly general: Routes
  readonly reads: Routes
  readonly writes: Routes<{ readonly term: AbortSignal }>
}

/** Longer than a failover, so that a write survives one. */
const LEADER_TIMEOUT_MS = 45_000
/** After it, a read returns what the worker has, because the status matters most while the cluster is down. */
const CATCH_UP_MS = 2_000

const ERRORS = {
  notLeader: () => new HttpError(421, 'This worker is not the leader.'),
  unconfirmed: (url: string, reason: string) =>
    new HttpError(503, `The leader ${url} did not respond, and may have executed the request: ${reason}`),
  timedOut: () =>
    new HttpError(409, 'Cannot complete the request: the workers have no reachable leader. Try again.'),
}

export function createRouter(
  app: FastifyInstance,
  { configLog, world: { clock } }: WorkerContext,
  forwarder: Forwarder,
  assignment: () => Assignment,
): Router {
  const leaderRouter = new LeaderRouter({
    clock,
    forwarder,
    leader() {
      const { term, leaderUrl } = assignment()
      if (term !== null) return { isSelf: true, term }
      return leaderUrl === null ? null : { isSelf: false, url: leaderUrl }
    },
    timeoutMs: LEADER_TIMEOUT_MS,
    print: printExactJson,
    errors: ERRORS,
  })
  // A reader that has failed for good stops the worker.
  const catchUp = (): Promise<void> => reportedElsewhere(configLog.catchUp(timeoutSignal(clock, CATCH_UP_MS)))

  const routes = Routes.of(app, {
    refuse: ({ message }) => new HttpError(400, message),
    print: printExactJson,
  })
  const current = routes.around((_call, next) => catchUp().then(() => next({})))
  // Configs reveal the systems around the cluster, and a connector runs with the worker's rights, files and secrets.
  return {
    general: current.requiring('login'),
    reads: current.requiring('cluster:DESCRIBE_CONFIGS'),
    writes: routes
      .requiring('cluster:ALTER')
      .around(({ request }, next) =>
        leaderRouter.run(request, (term) => catchUp().then(() => next({ term }))),
      ),
  }
}
