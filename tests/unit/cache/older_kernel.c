// Takes the place of the filters' usual build, and cannot be loaded. The test then runs the build for older kernels.
const unsigned char filters_object[] = "no object";
const unsigned filters_object_bytes = sizeof filters_object;
