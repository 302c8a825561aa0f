/** Finds a connector's secrets in the definitions of its plugins. */

import { ConnectorSecrets } from '../../../admin-tools/connector-secrets.ts'
import { keysOf } from '../../../common/config/keys.ts'
import type { ConfigDefinition } from '../api/index.ts'

export { HIDDEN, STILL_HIDDEN, scrub } from '../../../admin-tools/connector-secrets.ts'

export class Secrets extends ConnectorSecrets {
  /** `definitions` has the prefix of each plugin's keys. */
  constructor(definitions: Iterable<readonly [string, ConfigDefinition]>) {
    super(
      [...definitions].flatMap(([prefix, definition]) =>
        keysOf(definition).flatMap(([name, { type, aliases = [] }]) =>
          type === 'PASSWORD' ? [name, ...aliases].map((one) => prefix + one) : [],
        ),
      ),
    )
  }
}
