/** Writes sluice-client-VERSION.tgz: `sluice/client` and `sluice/kafkajs` as a package of their own. */
import { join } from 'node:path'
import configs from '../rolldown.config.js'
import { writeDeclarations } from './declarations.js'
import { bundle, pack, sluice, usedBy } from './packaging.js'

function clientManifest(code) {
  const entry = sluice.exports['./client']
  return {
    name: 'sluice-client',
    version: sluice.version,
    description: 'A producer, a consumer and an admin client for Sluice and Apache Kafka',
    license: sluice.license,
    type: sluice.type,
    engines: sluice.engines,
    // For resolvers that ignore `exports`, such as TypeScript's with `--module commonjs`.
    main: entry.require,
    types: entry.types,
    typesVersions: { '*': { kafkajs: sluice.typesVersions['*'].kafkajs } },
    exports: { '.': entry, './kafkajs': sluice.exports['./kafkajs'], './package.json': './package.json' },
    dependencies: usedBy(code, sluice.dependencies),
    optionalDependencies: usedBy(code, sluice.optionalDependencies),
    peerDependencies: usedBy(code, sluice.peerDependencies),
    peerDependenciesMeta: usedBy(code, sluice.peerDependenciesMeta),
  }
}

await pack('client', async (staging) => {
  let code = ''
  for (const config of configs) {
    const { client, kafkajs } = config.input
    code += await bundle(config, { client, kafkajs }, { dir: join(staging, 'dist') })
  }
  writeDeclarations(join(staging, 'dist/types'), ['client/index', 'kafkajs/index'])
  return clientManifest(code)
})
