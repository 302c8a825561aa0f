/** Bundles src/ into dist/. Unlike rolldown's command line, it prints only warnings and errors. */
import '../bin/node-version.js'
import { build } from 'rolldown'
import configs from '../rolldown.config.js'
import { buildWasm } from './build-wasm.js'
import { buildWeb } from './build-web.js'

await buildWasm()
// In order, because the first build empties dist/.
for (const config of configs) await build(config)
await buildWeb()
