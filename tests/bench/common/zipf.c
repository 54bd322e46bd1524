#include "tests/bench/common/zipf.h"

#include <math.h>

static double height(const struct zipf *z, double x)
{
	return exp(-z->s * log(x));
}

// Of the curve 1 / x^s, from 1 to x.
static double area(const struct zipf *z, double x)
{
	return z->s == 1 ? log(x) : expm1((1 - z->s) * log(x)) / (1 - z->s);
}

static double area_inverse(const struct zipf *z, double a)
{
	return z->s == 1 ? exp(a) : exp(log1p(a * (1 - z->s)) / (1 - z->s));
}

void zipf_init(struct zipf *z, uint32_t n, double s)
{
	*z = (struct zipf){ .n = n, .s = s };
	z->area_first = area(z, 1.5) - 1;
	z->area_last = area(z, n + 0.5);
}

// The curve covers each rank's bar; what falls beside the bar is drawn again.
uint32_t zipf_draw(const struct zipf *z, uint64_t (*next)(void *), void *arg)
{
	for (;;) {
		double a = z->area_first + (double)(next(arg) >> 11) * 0x1p-53 * (z->area_last - z->area_first);
		double k = floor(area_inverse(z, a) + 0.5);
		k = k < 1 ? 1 : k > z->n ? z->n : k;
		if (a >= area(z, k + 0.5) - height(z, k))
			return (uint32_t)k - 1;
	}
}
