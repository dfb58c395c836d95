/** Whether this is a run with `SHORT=1`, in which some tests have fewer rounds or cases, or use only one backend. */
export const isShortRun: boolean = process.env['S3D_TEST_SHORT'] === '1';
