extends:
  - recommended-strict
rules:
  no-unused-components: off # other shapes copy the fields of some
