/** The program of the thread that executes the calls of `thread-store.ts`. */

import { nodeObjectStores } from '../../runtime/node/objects/stores.ts'
import { serveCalls } from '../../runtime/node/objects/thread.ts'
import { nodeRandom } from '../../runtime/node/random.ts'
import { createNodeClock } from '../../runtime/node/timers/clock.ts'
import { ObjectCipher } from '../../security/object-cipher.ts'
import { LocalTransfers } from '../../storage/object-store/transfers.ts'
import {
  errorFieldsOf,
  type StoreCall,
  type StoreIdentity,
  type StoreMethods,
  type StoreResult,
} from './thread-store.ts'

const stores = nodeObjectStores(createNodeClock())
const opened = new Map<string, StoreMethods>()

function open({ options, key }: StoreIdentity): StoreMethods {
  const objects = stores.open(options)
  const cipher = key === undefined ? null : new ObjectCipher(Buffer.from(key, 'base64'), nodeRandom)
  return Object.assign(new LocalTransfers({ objects, cipher }), objects)
}

async function execute({ store, method, parameters }: StoreCall): Promise<StoreResult> {
  try {
    const name = JSON.stringify(store)
    const methods = opened.get(name) ?? open(store)
    opened.set(name, methods)
    return { value: await Reflect.apply(methods[method], methods, parameters) }
  } catch (error) {
    return { error: errorFieldsOf(error) }
  }
}

serveCalls((call) => execute(call as StoreCall))
