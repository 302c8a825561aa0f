# Runs the image that SLUICE_IMAGE names, so that `up` never builds and upgrades by accident.
x-image: &image
  image: ${SLUICE_IMAGE:?set it in .env}
  pull_policy: never

services:
  sluice-1: { <<: *image, build: !reset null }
  sluice-2: *image
  sluice-3: *image
  registry: *image
  rest: *image
  connect: *image
  sql: *image
  console: *image
  apply: *image
  demo: *image
