/** Whether this is a run with `SHORT=1`, in which every test runs, but some with fewer rounds or on one backend. */
export const isShortRun: boolean = process.env['S3D_TEST_SHORT'] === '1';
